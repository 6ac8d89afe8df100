import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaFleet

private let servers = (0..<3).map { ServerUID(high: 1, low: $0) }
private let nodes = (0..<4).map { NodeID(high: 1, low: $0) }

@Suite("The rules of healing, tested without a kernel")
struct HealingValuesTests {
    @Test func `a member that reaches no quorum is no target for optional transfers, but campaigns normally`() {
        var fitness = MemberFitness()
        fitness.seesQuorum = false
        #expect(!fitness.canLead && fitness.appliesEntries && fitness.storesEntries)
    }

    @Test func `a node allows four concurrent member copies, and twenty leadership transfers per second`() {
        var healingThrottle = HealingThrottle()
        for cluster in (1...9).map({ ClusterID(high: 1, low: $0) }) where healingThrottle.hasSlot(for: cluster) {
            healingThrottle.begin(.init(of: cluster, to: servers[0], through: LogIndex(1), at: at(0)))
        }
        let copies = healingThrottle.copies.count
        let handovers = (0..<100).count { healingThrottle.beginHandover(at: at(1 + $0 / 50)) }
        #expect(copies == 4 && handovers == 40)
    }

    @Test(arguments: [(false, [6, 9, 18, 60, 120, 180, 240, 300]), (true, [60, 120, 240])])
    func `leaderless members query all nodes, and removed members back off`(isRemoved: Bool, seconds: [Int]) {
        var schedule = StraySchedule()
        let asked = stride(from: 3, through: 300, by: 3).filter {
            !schedule.round(of: [(ServerUID(high: 1, low: 1), isRemoved)], at: at($0)).isEmpty
        }
        #expect(asked == seconds)
    }

    @Test func `a readiness round completes only when every node has responded to that round`() {
        var readiness = Readiness()
        let asked = [0, 1, 10].map { readiness.nodesToAsk(among: nodes, at: at($0)).count }
        for node in nodes { readiness.record([], of: node == nodes[0] ? 1 : 2, from: node) }
        let early = readiness.finishRound(of: nodes, at: at(11))
        readiness.record([], of: 2, from: nodes[0])
        let whole = readiness.finishRound(of: nodes, at: at(11))
        #expect(asked == [4, 0, 4] && early == nil && whole == [])
    }
}
