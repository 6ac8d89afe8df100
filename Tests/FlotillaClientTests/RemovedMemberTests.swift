import FlotillaClient
import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

/// Tests a client whose endpoint hosts a member that was removed from its cluster. The state of such a member never
/// changes again.
@Suite(.timeLimit(.minutes(1)), .realTime) struct RemovedMemberTests {
    @Test func `local queries go to a current member, and not to a removed member`() async throws {
        try await Bench.with(nodes: 2, endpoints: 1) { cluster in
            let removed = cluster.nodes[0]
            var smaller = cluster
            smaller.nodes = [cluster.nodes[1]]
            let answer = smaller.located(at: removed, leader: nil)
            let old = cluster.leads(Adder(), on: removed)
            return [
                { received in
                    if case .request(.locate) = received { [.respond(answer)] } else { old(received) }
                },
                smaller.leads(Adder()),
            ]
        } _: { bench in
            let added = try await bench.adder.process(5)
            #expect(added.reply == 5)
            let sum = try await bench.adder.query(Nothing(), consistency: .local)
            #expect(sum == 5)
        }
    }
}
