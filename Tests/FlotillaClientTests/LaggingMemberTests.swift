import FlotillaClient
import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

/// A member that lags behind says where the cluster is. It does not know yet that the leader is a member.
@Suite(.timeLimit(.minutes(1)), .realTime) struct LaggingMemberTests {
    @Test func `a request reaches the leader although a member does not know it`() async throws {
        let answers = Counted(1)
        try await Bench.with(nodes: 2) { cluster in
            let lagging = cluster.nodes[1]
            var before = cluster
            before.nodes = [lagging]
            let (leads, follows) = (cluster.leads(Adder()), cluster.leads(Adder(), on: lagging))
            return [
                { received in
                    switch received {
                    // The leader's node says once where the cluster is, and answers no local queries.
                    case .request(.locate): answers.countDown() ? leads(received) : []
                    case .queries(_, .local, _): []
                    default: leads(received)
                    }
                },
                { [before] received in
                    guard case .request(.locate(_, let waits, _)) = received else { return follows(received) }
                    return waits ? [] : [.respond(before.located(at: lagging, leader: nil))]
                },
            ]
        } _: { bench in
            func query(_ timeout: Duration) async throws {
                _ = try await bench.adder.query(Nothing(), consistency: .local, timeout: timeout)
            }
            _ = try await bench.adder.process(1)
            #expect(await code { try await query(.milliseconds(50)) } == .timeout)
            // The other member answers now.
            try await query(.seconds(20))
            let members = try await bench.adder.members(timeout: .seconds(20))
            #expect(members.leader.description == "kv@n1")
        }
    }
}
