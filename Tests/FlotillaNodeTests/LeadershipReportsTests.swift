import FlotillaConsensus
import FlotillaWire
import Logging
import Testing

@testable import FlotillaNode

@Suite struct LeadershipReportsTests {
    private var reports = LeadershipReports()

    private func at(_ second: UInt64) -> Instant { Instant(nanoseconds: second * 1_000_000_000) }

    private mutating func lines(_ second: UInt64, leaderless: [ClusterName: Bool] = [:]) -> [String] {
        reports.report(leaderless: leaderless, at: at(second)).map { "\($0.level) \($0.text)" }
    }

    @Test mutating func `a lost quorum is logged after three seconds, every minute, and when it ends`() throws {
        let lost = [try ClusterName("kv"): false]
        let warning = ["warning cluster kv: no leader, and this node reaches no quorum"]
        let logged = [0, 2, 3, 62, 63].map { lines($0, leaderless: lost) }
        #expect(logged == [[], [], warning, [], warning])
        let duringElection = lines(64, leaderless: lost.mapValues { _ in true })
        #expect(duringElection.isEmpty)
        reports.note(leader: try ServerID("kv@n2"), term: Term(7), at: at(64))
        let end = lines(64)
        #expect(end == ["info kv@n2 became the leader in term 7", "notice cluster kv: a leader is available again"])
        #expect(!reports.isDue(at: at(1_000)))
    }

    @Test mutating func `a thousand new leaders are summarised in one log line`() throws {
        for number in 1_000..<2_000 {
            reports.note(leader: try ServerID("c\(number)@n\(number % 2)"), term: Term(2), at: at(0))
        }
        let logged = lines(1)
        #expect(logged.count == 1 && logged[0].hasSuffix("c1006 and 993 more): new leaders (500 on n0, 500 on n1)"))
    }
}
