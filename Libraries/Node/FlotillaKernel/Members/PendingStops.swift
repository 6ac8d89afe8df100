import FlotillaStorage
import FlotillaWire

/// The stops and restarts of members that are not complete yet.
struct PendingStops {
    /// The requests that receive their response when their member's stop is complete.
    var waiters = WaitList<ServerUID>()
    /// The stop and restart requests that cannot be executed yet, for example because a job on the member's files
    /// cannot be cancelled.
    var requests: [StopRequest] = []
    /// The members whose restart request has timed out, and that will still be started as soon as possible.
    var restarting: Set<ServerUID> = []
}

/// A client's request to stop or restart a member.
struct StopRequest {
    var uid: ServerUID
    var ticket: RequestTicket
    /// Whether to start the member again after it has stopped.
    var startsAgain: Bool
}
