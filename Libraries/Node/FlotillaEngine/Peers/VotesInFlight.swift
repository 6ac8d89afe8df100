import FlotillaWire

/// The vote requests that are in transit to one node, indexed by target member.
///
/// A candidate repeats its request several times per second. On a slow connection, the repeated requests of many
/// clusters would be queued faster than they can be sent, and no election would finish. A request is therefore not sent
/// while an identical request is still in transit.
struct VotesInFlight {
    private var requests: [ServerUID: (request: VoteRequest, mark: PingExchange.Mark)] = [:]

    /// Returns whether to send `request`, and if so, records the request as in transit.
    mutating func admit(_ request: VoteRequest, to target: ServerUID, _ pings: PingExchange) -> Bool {
        if let last = requests[target], last.request == request, !pings.hasPassed(last.mark) { return false }
        requests[target] = (request, pings.mark)
        return true
    }

    mutating func answered(by target: ServerUID) { requests[target] = nil }

    /// Stops tracking the unanswered requests that must have arrived, because the node has answered a later ping.
    mutating func forgetPassed(_ pings: PingExchange) {
        if !requests.isEmpty { requests = requests.filter { !pings.hasPassed($0.value.mark) } }
    }
}
