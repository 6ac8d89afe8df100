import FlotillaConsensus
import FlotillaWire

/// Delays the timeouts of elections while the connections to a cluster's majority are congested. A member that gave up
/// before its replies could arrive would start another election, whose messages would prolong the congestion.
extension Engine {
    /// Handles the expiry of the Raft core's earliest timer, unless the replies that the core awaits may be in transit.
    func expire(_ deadline: Instant, of server: HostedServer) {
        let timeout = configuration.raft.electionTimeout
        guard server.core.awaitsMajority, let delay = roundTripToMajority(of: server), delay > timeout / 2 else {
            return step(server, .tick)
        }
        // Wait for two to four round trips. An election's deadline is random, so its digits keep rivals apart.
        let end = deadline + min(delay, configuration.suspicionCeiling) * Int(200 + deadline.nanoseconds % 199) / 100
        guard now < end else { return step(server, .tick) }
        // Check again soon, because the congestion may end.
        let next = min(end, now + timeout / 4)
        arm(server, at: min(next, server.monitors.timers.next ?? next))
    }

    /// Returns how long a majority of the voters needs to respond at present, or `nil` if no majority is reachable.
    private func roundTripToMajority(of server: HostedServer) -> Duration? {
        let others = server.members.filter(\.isVoter)
        let delays = others.compactMap(\.peer).filter(\.isUp).map(roundTrip)
        let majority = (others.count + 1) / 2 + 1
        return delays.count + 1 < majority ? nil : ([.zero] + delays).sorted()[majority - 1]
    }

    /// Returns how long `peer` needs to respond at present, rounded down to whole ping intervals.
    func roundTrip(to peer: Peer) -> Duration { configuration.pingInterval * peer.pings.overdueCount }
}
