import FlotillaConsensus
import FlotillaFleet
import FlotillaWire
import Testing

@Suite struct DeadNodeDetectorTests {
    private let nodes = (0..<4).map(Scene.id)
    private let fresh = DeadNodeDetector(stableAfter: .seconds(60), deadAfter: .seconds(1_800))

    @Test(arguments: [(1, true), (3, false)])
    func `a node is dead once a voter reports it dead and the leader cannot reach it for a minute`(
        witness: Int, isVoter: Bool
    ) throws {
        let members = try Scene(zones: "aaaa", on: [0, 1, 2]).cluster.configuration
        var (watch, report) = (fresh, NodeReport())
        report.silent = [nodes[2]]
        watch.cameUp(nodes[witness], at: at(0))
        watch.record(report, from: nodes[witness], at: at(0))
        watch.wentDown(nodes[2], at: at(0))
        #expect([59, 60].map { watch.deaths(at: at($0)).isDead(nodes[2], for: members) } == [false, isVoter])
        watch.wentDown(nodes[witness], at: at(60))
        #expect(!watch.deaths(at: at(60)).isDead(nodes[2], for: members))
    }

    @Test func `a node that has never been up is timed as unreachable from when it becomes known`() {
        var watch = fresh
        let silent = [5_000, 6_799, 6_800].map { watch.longSilent(among: [nodes[3]], at: at($0)).count }
        #expect(silent == [0, 0, 1])
    }

    @Test func `a node is rated stable after a minute without resource problems`() {
        var (watch, report) = (fresh, NodeReport())
        watch.cameUp(nodes[0], at: at(0))
        report.isTroubled = true
        watch.record(report, from: nodes[0], at: at(0))
        #expect(watch.health(of: nodes[0], at: at(70)) == .troubled)
        watch.record(NodeReport(), from: nodes[0], at: at(70))
        #expect([129, 130].map { watch.health(of: nodes[0], at: at($0)) } == [.up, .stable])
    }
}
