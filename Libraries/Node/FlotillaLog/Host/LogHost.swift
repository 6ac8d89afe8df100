import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// The object that represents a member and owns the member's `ServerLog`.
package protocol LogOwner: AnyObject {
    var log: ServerLog { get }

    /// Notifies the owner of a change to its log. The implementation must not read the log, because the change is still
    /// in progress.
    func logChanged()
}

/// The services that a `LogStore` needs from the rest of the node. The node's `Kernel` implements them, and tests use a
/// fake.
///
/// All calls are synchronous. `step` and `report` may call back into the store.
package protocol LogHost {
    associatedtype Server: LogOwner

    // MARK: Facts about the node

    var now: Instant { get }
    var disk: DiskStatus { get }
    /// Returns the next number from the node's seeded random generator, so that simulations are reproducible.
    func nextRandom() -> UInt64
    /// Returns the running or stopped member with this ID, or `nil` if the node has no such member.
    func server(_ uid: ServerUID) -> Server?
    func quarantinedServer(_ uid: ServerUID) -> LostServer?

    // MARK: Facts about a member

    func position(of server: Server) -> LogPosition
    func machineStatus(of server: Server) -> MachineStatus
    /// Returns the number of stored bytes that a member still needs. The state machine supplies the number if it can
    /// (`isFromMachine`). Otherwise the number is estimated from the last snapshot.
    func liveData(of server: Server) -> (bytes: Int, isFromMachine: Bool)
    /// Returns the other members of the cluster to which `server` belongs, and whether their nodes are up.
    func members(of server: Server) -> [(uid: ServerUID, isUp: Bool)]
    /// Returns the match index that `server` has recorded for the member `uid`, and whether that member is running.
    func follower(_ uid: ServerUID, of server: Server) -> (match: LogIndex, isUp: Bool)?

    // MARK: Actions

    /// Starts a background job. The host later passes `job` and the result to `LogStore.jobEnded`.
    func start(_ work: StorageJob.Work, for uid: ServerUID, as job: LogJob)
    /// Appends a record to the WAL.
    func append(_ record: WALRecord)
    func send(_ message: LogMessage, from server: Server)
    /// Passes an event to the member's `RaftServer`.
    func step(_ server: Server, _ event: Event)
    /// Moves the entries that a member has just appended to its Raft log into the member's memory table, and queues
    /// them for the WAL.
    func sealBatch(of server: Server)
    /// Removes the entries through `ServerLog.lastReleasableEntry` from memory.
    func releaseMemory(of server: Server)
    /// Makes the host check a member for pending work at the end of the current iteration of its event loop.
    func wake(_ server: Server)
    func takeSnapshotSoon(of server: Server)
    func report(_ event: LogEvent, of server: Server)
    /// Terminates the node after a storage error that shows that its disk is unreliable.
    func endNode(because error: StorageError)
}
