import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaClient

/// The member on the client's own node sends messages to the session, so it must know of the session.
@Suite(.timeLimit(.minutes(1))) struct HomeNodeTests {
    private func tellings(_ received: [Received]) -> Int {
        received.count { if case .request(.keepSessions) = $0 { true } else { false } }
    }

    @Test func `the client's own node learns of the session as soon as it is connected again`() async throws {
        let home = try NodeName("n2")
        try await Bench.with(nodes: 2, { $0.home = home }) { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    guard case .request(.openSession) = received else { return leads(received) }
                    // The next keep-alive is due only after the end of this test.
                    return [.respond(.sessionOpened(SessionOpened(id: 1, leaseMilliseconds: 3_600_000)))]
                },
                { received in
                    guard case .request(let request) = received else { return [] }
                    switch request {
                    case .keepSessions: return [.respond(.error(FlotillaError(.notLeader, "n1 leads")))]
                    case .locate:
                        return [.respond(cluster.located(at: cluster.nodes[1], leader: cluster.nodes[0]))]
                    default: return []
                    }
                },
            ]
        } _: { bench in
            let (_, messages) = try await bench.adder.messages()
            await bench.nodes[1].wait { tellings($0) > 0 }
            let before = tellings(bench.nodes[1].received)
            await bench.nodes[1].dropConnections()
            await bench.nodes[1].wait { tellings($0) > before }
            #expect(tellings(bench.nodes[1].received) > before)
            _ = messages
        }
    }
}
