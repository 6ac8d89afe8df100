import FlotillaStorage
import FlotillaWire

/// The writes of a member that were not durable yet when the member was stopped. The stop completes only when all these
/// writes are durable, because the member later resumes from its in-memory state as if that state had been read from
/// disk.
struct PendingWrites {
    /// The index and log epoch of the member's last entry, and the member's durable index when it was stopped. `nil`
    /// once all entries are durable.
    var entries: (index: LogIndex, epoch: LogEpoch, durable: LogIndex)?
    /// The term and vote that the member last wrote, or `nil` once they are durable.
    var hardState: HardState?

    var isEmpty: Bool { entries == nil && hardState == nil }
}

/// The stops and restarts of members that are not complete yet.
struct PendingStops {
    /// For each member whose stop is not complete, the writes that must become durable first.
    var pendingWrites: [ServerUID: PendingWrites] = [:]
    /// The requests that receive their response when their member's stop is complete.
    var waiters = WaitList<ServerUID>()
    /// The stop and restart requests that cannot be executed yet, for example because a job on the member's files
    /// cannot be cancelled.
    var requests: [StopRequest] = []
    /// The members whose restart request has timed out, and that will still be started as soon as possible.
    var restarting: Set<ServerUID> = []

    mutating func remove(_ uid: ServerUID) {
        pendingWrites[uid] = nil
        restarting.remove(uid)
    }
}

/// A client's request to stop or restart a member.
struct StopRequest {
    var uid: ServerUID
    var ticket: RequestTicket
    /// Whether to start the member again after it has stopped.
    var startsAgain: Bool
}
