import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Maintains the files of all members on a node: it flushes entries to segments, compacts and repairs segments,
/// transfers snapshots, and releases the files of the write-ahead log (WAL).
///
/// The store does no I/O and reads no clock. It starts background jobs through its `LogHost`, which reports each result
/// to `jobEnded`. The state of each member is in a `ServerLog`, which only this module can change.
///
/// The store has one extension for each activity. The `package` functions of those extensions are its entry points.
package final class LogStore<Host: LogHost> {
    package typealias Server = Host.Server

    let host: Host
    let settings: LogSettings
    var closedFiles = ClosedLogFiles()
    var retries = RetrySchedule()
    var receivers: SnapshotReceivers
    /// The members whose segment repair has determined which entries are missing, and is now fetching or writing them.
    /// Invariant: each such member appears exactly once.
    var repairingServers: [Server] = []
    /// The members that retain extra log entries for readers. Invariant: each existing member whose log has
    /// `isHeldForReaders` set appears exactly once.
    var holdingServers: [Server] = []
    /// The earliest time at which any member may take another snapshot solely to measure the size of its state.
    var nextMeasurement: Instant

    package init(host: Host, settings: LogSettings) {
        self.host = host
        self.settings = settings
        receivers = SnapshotReceivers(limit: settings.incomingSnapshots)
        nextMeasurement = host.now
    }

    var now: Instant { host.now }

    /// The number of full WAL files that some member still needs.
    package var closedFileCount: Int { closedFiles.count }

    /// The time at which the writes that failed on a full disk are retried, or `nil` if no retry is pending.
    package var nextWriteRetry: Instant? { retries.writes }

    /// Cancels any repair and any incoming snapshot transfer of a member that is being stopped or removed.
    package func close(_ server: Server, because error: FlotillaError) {
        endRepair(of: server)
        endIncomingTransfer(of: server, .cancelled(error))
    }
}
