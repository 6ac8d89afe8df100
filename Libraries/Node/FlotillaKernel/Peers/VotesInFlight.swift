import FlotillaWire

/// The requests for votes that are on their way to one node, by their targets.
///
/// A candidate repeats its request several times a second. On a slow link, the copies of many clusters would come faster than
/// they leave, and no election would end. So a request is not sent while the same one is still in the stream.
struct VotesInFlight {
    private var requests: [ServerUID: (request: VoteRequest, mark: PingExchange.Mark)] = [:]

    /// Whether to send a request. It counts as sent then.
    mutating func admit(_ request: VoteRequest, to target: ServerUID, _ pings: PingExchange) -> Bool {
        if let last = requests[target], last.request == request, !pings.hasPassed(last.mark) { return false }
        requests[target] = (request, pings.mark)
        return true
    }

    mutating func answered(by target: ServerUID) { requests[target] = nil }

    /// Forgets the requests that have arrived and got no answer.
    mutating func forgetPassed(_ pings: PingExchange) {
        if !requests.isEmpty { requests = requests.filter { !pings.hasPassed($0.value.mark) } }
    }
}
