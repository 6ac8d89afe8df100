import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Maintains the files of all servers on a node: it flushes entries to segments, compacts and repairs segments,
/// transfers snapshots, and releases the files of the write-ahead log (WAL).
///
/// The store does no I/O and reads no clock. It starts background jobs through its `LogHost`, which reports each
/// result to `jobEnded`. The state of each server is in a `ServerLog`, which only this module can change.
///
/// The store has one extension for each activity. The `package` functions of those extensions are its entry points.
package final class LogStore<Host: LogHost> {
    package typealias Server = Host.Server

    let host: Host
    let settings: LogSettings
    var closedFiles = ClosedLogFiles()
    var retries = RetrySchedule()
    var receivers: SnapshotReceivers
    /// Invariant: contains each server whose repair has passed the phase `examining`, once.
    var repairingServers: [Server] = []
    /// Invariant: contains each existing server whose log has `isHeldForReaders` set, once.
    var holdingServers: [Server] = []
    /// When a server may next take a snapshot only to measure its state.
    var nextMeasurement: Instant

    package init(host: Host, settings: LogSettings) {
        self.host = host
        self.settings = settings
        receivers = SnapshotReceivers(limit: settings.incomingSnapshots)
        nextMeasurement = host.now
    }

    var now: Instant { host.now }

    /// The number of full WAL files that some server still needs.
    package var closedFileCount: Int { closedFiles.count }

    /// When the writes that found the disk full are retried; `nil` if no write has failed.
    package var nextWriteRetry: Instant? { retries.writes }

    /// Ends the repair and the incoming snapshot of a server that is being stopped or removed.
    package func close(_ server: Server, because error: FlotillaError) {
        endRepair(of: server)
        endIncomingTransfer(of: server, .cancelled(error))
    }
}
