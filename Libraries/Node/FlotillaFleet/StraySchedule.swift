import FlotillaConsensus
import FlotillaWire

/// Decides when members without a leader ask all nodes whether they still belong to their clusters.
package struct StraySchedule {
    private static let interval = Duration.seconds(3)
    private static let roundsInMinute = 20

    private var next = Instant(nanoseconds: 0)
    /// For each member, the number of consecutive calls to `round(of:at:)` in which it had no leader.
    private var rounds: [ServerUID: Int] = [:]

    package init() {}

    package func isDue(at now: Instant) -> Bool { next <= now }

    /// Starts a new round of checks. `servers` must list all members without a leader.
    ///
    /// - Returns: The members that should now ask all nodes whether they still belong to their clusters.
    package mutating func round(of servers: [(uid: ServerUID, isRemoved: Bool)], at now: Instant) -> [ServerUID] {
        next = now + Self.interval
        rounds = Dictionary(servers.map { ($0.uid, rounds[$0.uid, default: 0] + 1) }, uniquingKeysWith: max)
        return servers.filter { Self.asks(in: rounds[$0.uid, default: 0], isRemoved: $0.isRemoved) }.map(\.uid)
    }

    /// Whether a member that has had no leader for `round` consecutive checks now asks all nodes whether it still
    /// belongs to its cluster.
    ///
    /// A removed member only asks whether its data may be deleted. It doubles the interval between queries, because a
    /// pinned cluster never gives that permission.
    private static func asks(in round: Int, isRemoved: Bool) -> Bool {
        let (minutes, rest) = round.quotientAndRemainder(dividingBy: roundsInMinute)
        return isRemoved ? rest == 0 && minutes.nonzeroBitCount == 1 : rest == 0 || [2, 3, 6].contains(round)
    }

    /// Whether a member has had no leader for at least about a minute.
    package func isOld(_ server: ServerUID) -> Bool { rounds[server, default: 0] >= Self.roundsInMinute }
}
