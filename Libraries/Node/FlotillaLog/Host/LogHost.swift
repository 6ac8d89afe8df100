import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// A server that has a log.
package protocol LogOwner: AnyObject {
    var log: ServerLog { get }

    /// Called during every change of the log. The function must not read the log.
    func logChanged()
}

/// Everything that a `LogStore` needs from the rest of the node. The host is the kernel, or a fake in tests.
///
/// All calls are synchronous. `step` and `report` may call the store again.
package protocol LogHost {
    associatedtype Server: LogOwner

    // MARK: Facts about the node

    var now: Instant { get }
    var disk: DiskStatus { get }
    /// Returns the next number of the node's generator, so that a simulation can be repeated.
    func nextRandom() -> UInt64
    /// Returns a running or stopped server.
    func server(_ uid: ServerUID) -> Server?
    func quarantinedServer(_ uid: ServerUID) -> LostServer?

    // MARK: Facts about a server

    func position(of server: Server) -> LogPosition
    func machineStatus(of server: Server) -> MachineStatus
    /// Returns how many stored bytes a server needs, according to its state machine or else to its last snapshot.
    func liveData(of server: Server) -> (bytes: Int, isFromMachine: Bool)
    /// Returns the other members of a server's cluster, and whether their nodes are up.
    func members(of server: Server) -> [(uid: ServerUID, isUp: Bool)]
    /// Returns how far another member's log is known to match a server's log, and whether that member is running.
    func follower(_ uid: ServerUID, of server: Server) -> (match: LogIndex, isUp: Bool)?

    // MARK: Actions

    /// Starts a background job. The host later passes `job` and the result to `LogStore.jobEnded`.
    func start(_ work: StorageJob.Work, for uid: ServerUID, as job: LogJob)
    /// Appends a record to the WAL.
    func append(_ record: WALRecord)
    func send(_ message: LogMessage, from server: Server)
    /// Passes an event to a server's consensus.
    func step(_ server: Server, _ event: Event)
    /// Puts the entries that a server has just appended into its memory table and the WAL.
    func sealBatch(of server: Server)
    /// Removes the entries through `ServerLog.lastReleasableEntry` from memory.
    func releaseMemory(of server: Server)
    /// Makes the host check a server for work at the end of the turn.
    func wake(_ server: Server)
    func takeSnapshotSoon(of server: Server)
    func report(_ event: LogEvent, of server: Server)
    /// Ends the node, because its disk is unreliable.
    func endNode(because error: StorageError)
}
