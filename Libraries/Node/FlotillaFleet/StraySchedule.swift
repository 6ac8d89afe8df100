import FlotillaConsensus
import FlotillaWire

/// Decides when servers without a leader ask all nodes whether their clusters still need them.
package struct StraySchedule {
    private static let interval = Duration.seconds(3)
    private static let roundsInMinute = 20

    private var next = Instant(nanoseconds: 0)
    /// In how many rounds in a row each server has had no leader.
    private var rounds: [ServerUID: Int] = [:]

    package init() {}

    package func isDue(at now: Instant) -> Bool { next <= now }

    /// Takes all servers that have no leader, and returns those that ask now.
    package mutating func round(of servers: [(uid: ServerUID, isRemoved: Bool)], at now: Instant) -> [ServerUID] {
        next = now + Self.interval
        rounds = Dictionary(servers.map { ($0.uid, rounds[$0.uid, default: 0] + 1) }, uniquingKeysWith: max)
        return servers.filter { Self.asks(in: rounds[$0.uid, default: 0], isRemoved: $0.isRemoved) }.map(\.uid)
    }

    /// A removed server only asks whether its data may go. It doubles its pauses, since a pinned cluster never says so.
    private static func asks(in round: Int, isRemoved: Bool) -> Bool {
        let (minutes, rest) = round.quotientAndRemainder(dividingBy: roundsInMinute)
        return isRemoved ? rest == 0 && minutes.nonzeroBitCount == 1 : rest == 0 || [2, 3, 6].contains(round)
    }

    /// Whether a server has had no leader for about a minute.
    package func isOld(_ server: ServerUID) -> Bool { rounds[server, default: 0] >= Self.roundsInMinute }
}
