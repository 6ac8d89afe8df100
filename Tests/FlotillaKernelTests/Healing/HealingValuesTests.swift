import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaKernel

private func at(_ seconds: Int) -> Instant { Instant(nanoseconds: 0) + .seconds(seconds) }
private let servers = (0..<3).map { ServerUID(high: 1, low: $0) }
private let nodes = (0..<4).map { NodeID(high: 1, low: $0) }

@Suite("The rules of healing, without a kernel")
struct HealingValuesTests {
    @Test func `a handover asks members with room first, then willing ones, and each once`() {
        let members = [
            Handover.Candidate(uid: servers[0], match: LogIndex(9), isFull: true),
            Handover.Candidate(uid: servers[1], match: LogIndex(9), willingness: .drained),
            Handover.Candidate(uid: servers[2]),
        ]
        var handover = Handover()
        let asked = (0..<5).map { handover.successor(for: .cannotServe, among: members, in: Term(1), at: at($0)) }
        #expect(asked == [servers[2], servers[1], servers[0], servers[2], nil] && handover.isExhausted(.cannotServe))
    }

    @Test func `a handover keeps its reasons apart, and waits longer after it has succeeded`() {
        var handover = Handover()
        _ = handover.successor(for: .noRoom, among: [Handover.Candidate(uid: servers[0])], in: Term(1), at: at(0))
        let ends = [handover.end(), handover.end()]
        #expect(ends == [.noRoom, nil] && handover.isDue(.unwilling, in: Term(1), at: at(0)))
        #expect(handover.isDue(.noRoom, in: Term(1), at: at(5)) && !handover.isDue(.noRoom, in: Term(3), at: at(59)))
    }

    @Test func `a node is dead by the word of more than half, and stable after a quiet minute`() {
        var watch = FleetWatch(stableAfter: .seconds(60), deadAfter: .seconds(100), now: at(0))
        var report = NodeReport()
        report.silent = [nodes[3]]
        let verdicts = nodes.prefix(3).map { node in
            watch.cameUp(node, at: at(0))
            watch.take(report, from: node, at: at(0))
            return watch.health(of: nodes[3], in: nodes, at: at(0))
        }
        #expect(verdicts == [.down, .down, .dead])
        #expect([99, 100].map { watch.longSilent(among: nodes, at: at($0)) } == [[], [nodes[3]]])
        for isTroubled in [true, false] {
            report.isTroubled = isTroubled
            watch.take(report, from: nodes[0], at: at(30))
        }
        #expect(nodes.prefix(2).map { watch.health(of: $0, in: nodes, at: at(60)) } == [.up, .stable])
    }

    @Test func `a node makes four copies at a time, and twenty handovers a second`() {
        var reconciler = Reconciler()
        let copies = (1...9).count { reconciler.beginCopy(of: ClusterID(high: 1, low: $0)) }
        let handovers = (0..<100).count { reconciler.beginHandover(at: at(1 + $0 / 50)) }
        #expect(copies == 4 && handovers == 40)
    }

    @Test func `a new member stalls only without progress, and its node is avoided for a while`() throws {
        var tenure = Tenure(term: Term(1), patience: .seconds(60), now: at(0))
        for second in [0, 60] { tenure.observe([(servers[0], true), (servers[1], false)], at: at(second)) }
        tenure.avoid(try NodeName("n1"), at: at(60))
        #expect(
            tenure.stalled(at: at(60)) == [servers[1]]
                && [659, 660].map { tenure.avoided(at: at($0)).count } == [1, 0])
    }

    @Test(arguments: [(false, [6, 9, 18, 60, 120, 180, 240, 300]), (true, [60, 120, 240])])
    func `a server without a leader asks soon, and a removed one ever more rarely`(isRemoved: Bool, seconds: [Int]) {
        var schedule = StraySchedule()
        let asked = stride(from: 3, through: 300, by: 3).filter {
            !schedule.round(of: [(ServerUID(high: 1, low: 1), isRemoved)], at: at($0)).isEmpty
        }
        #expect(asked == seconds)
    }

    @Test func `readiness takes neither a missing nor a late answer for one`() {
        var readiness = Readiness()
        let asked = [0, 1, 10].map { readiness.nodesToAsk(among: nodes, at: at($0)).count }
        for node in nodes { readiness.take([], of: node == nodes[0] ? 1 : 2, from: node) }
        let early = readiness.finishRound(of: nodes, at: at(11))
        readiness.take([], of: 2, from: nodes[0])
        let whole = readiness.finishRound(of: nodes, at: at(11))
        #expect(asked == [4, 0, 4] && early == nil && whole == [])
    }
}
