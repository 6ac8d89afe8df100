import FlotillaConsensus
import FlotillaWire

/// Decides when servers without a leader ask all nodes whether their clusters still need them.
struct StraySchedule {
    private static let interval = Duration.seconds(3)
    /// After its first questions, a server asks only in every twentieth round.
    private static let slowRounds = 20

    private var next = Instant(nanoseconds: 0)
    /// In how many rounds in a row each server has had no leader.
    private var rounds: [ServerUID: Int] = [:]

    func isDue(at now: Instant) -> Bool { next <= now }

    /// Takes all servers that have no leader, and returns those that ask now.
    mutating func round(of servers: [ServerUID], at now: Instant) -> [ServerUID] {
        next = now + Self.interval
        rounds = Dictionary(servers.map { ($0, rounds[$0, default: 0] + 1) }, uniquingKeysWith: max)
        return servers.filter {
            rounds[$0].map { [2, 3, 6].contains($0) || $0.isMultiple(of: Self.slowRounds) } ?? false
        }
    }

    /// Whether a server has had no leader for about a minute.
    func isOld(_ server: ServerUID) -> Bool { rounds[server, default: 0] >= Self.slowRounds }
}
