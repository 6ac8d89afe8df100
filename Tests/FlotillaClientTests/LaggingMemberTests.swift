import FlotillaClient
import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

/// Tests a `locate` response from a lagging member, whose member list does not contain the leader yet.
@Suite(.timeLimit(.minutes(1)), .realTime) struct LaggingMemberTests {
    @Test func `a request reaches the leader although a lagging member's list omits the leader`() async throws {
        let answers = Counted(1)
        try await Bench.with(nodes: 2) { cluster in
            let lagging = cluster.nodes[1]
            var before = cluster
            before.nodes = [lagging]
            let (leads, follows) = (cluster.leads(Adder()), cluster.leads(Adder(), on: lagging))
            return [
                { received in
                    switch received {
                    // The leader's node responds to only one `locate` request, and to no local query.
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
            // After the timeout, the client sends the local query to the other member.
            try await query(.seconds(20))
            let members = try await bench.adder.members(timeout: .seconds(20))
            #expect(members.leader.description == "kv@n1")
        }
    }
}
