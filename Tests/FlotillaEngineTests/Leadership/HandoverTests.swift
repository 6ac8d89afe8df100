import FlotillaConsensus
import FlotillaEngine
import FlotillaWire
import Testing

@Suite struct HandoverTests {
    private let servers = (1...3).map { ServerUID(high: 0, low: $0) }

    private func at(_ seconds: Int) -> Instant { Instant(nanoseconds: 0) + .seconds(seconds) }

    @Test func `leadership transfers try each member in turn, preferring free capacity, then undrained nodes`() {
        var members = servers.map(Handover.Candidate.init)
        (members[0].match, members[0].isFull) = (LogIndex(9), true)
        (members[1].match, members[1].willingness) = (LogIndex(9), .drained)
        var handover = Handover()
        let asked = (0..<5).map { handover.successor(for: .cannotServe, among: members, in: Term(1), at: at($0)) }
        #expect(asked == [servers[2], servers[1], servers[0], servers[2], nil] && handover.isExhausted(.cannotServe))
    }

    @Test func `transfer delays are tracked per reason, and are longer after a successful transfer`() {
        var handover = Handover()
        _ = handover.successor(for: .noRoom, among: [Handover.Candidate(uid: servers[0])], in: Term(1), at: at(0))
        let ends = [handover.end(), handover.end()]
        #expect(ends == [.noRoom, nil] && handover.isDue(.unwilling, in: Term(1), at: at(0)))
        #expect(handover.isDue(.noRoom, in: Term(1), at: at(5)) && !handover.isDue(.noRoom, in: Term(3), at: at(59)))
    }
}
