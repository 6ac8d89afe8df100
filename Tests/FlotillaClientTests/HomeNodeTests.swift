import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests the client's use of the member on its home node. That member can send messages to the session, so it must know
/// the session's connection.
@Suite(.timeLimit(.minutes(1)), .realTime) struct HomeNodeTests {
    private func tellings(_ received: [Received]) -> Int {
        received.count { if case .request(.keepSessions) = $0 { true } else { false } }
    }

    @Test func `the client sends its home node a keep-alive as soon as the node reconnects`() async throws {
        let home = try NodeName("n2")
        try await Bench.with(nodes: 2, { $0.home = home }) { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    guard case .request(.openSession) = received else { return leads(received) }
                    // Grant a one-hour lease, so that no periodic keep-alive is due during the test.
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

    @Test func `local queries move to the home node when that node connects later`() async throws {
        let (home, isUp) = (try NodeName("n2"), Counted(false))
        try await Bench.with(nodes: 2, { ($0.home, $0.connectTimeout) = (home, .milliseconds(500)) }) { cluster in
            let second = cluster.leads(Adder(), on: cluster.nodes[1])
            return [cluster.leads(Adder()), { isUp.value ? second($0) : [] }]
        } _: { bench in
            func answerer() async throws -> NodeName? {
                try await bench.adder.ask(Nothing(), consistency: .local).name?.node
            }
            #expect(try await answerer() == bench.nodes[0].name)
            isUp.change { $0 = true }
            await bench.nodes[1].dropConnections()
            // Send a command, because opening a session makes the client connect to its home node.
            _ = try await bench.adder.process(1)
            while try await answerer() != home { try Task.checkCancellation() }
        }
    }
}
