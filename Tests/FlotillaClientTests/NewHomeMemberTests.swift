import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests a member that is added on the client's home node while the leader stays the same.
@Suite(.timeLimit(.minutes(1)), .realTime) struct NewHomeMemberTests {
    private func tellings(_ received: [Received], to uid: ServerUID) -> Int {
        received.count { if case .request(.keepSessions(uid, _)) = $0 { true } else { false } }
    }

    @Test func `the client sends a keep-alive to a new member on its home node`() async throws {
        let home = try NodeName("n2")
        let isThere = Counted(false)
        try await Bench.with(nodes: 2, { $0.home = home }) { cluster in
            var alone = cluster
            alone.nodes = [cluster.nodes[0]]
            let (before, after) = (alone.leads(Adder()), cluster.leads(Adder()))
            return [
                { received in
                    guard case .request(.openSession) = received else {
                        return isThere.value ? after(received) : before(received)
                    }
                    // Grant a 300 ms lease, so that the client sends a keep-alive every 100 ms.
                    return [.respond(.sessionOpened(SessionOpened(id: 1, leaseMilliseconds: 300)))]
                },
                { received in
                    guard case .request(let request) = received else { return [] }
                    switch request {
                    case .keepSessions: return [.respond(.error(FlotillaError(.notLeader, "n1 leads")))]
                    case .locate:
                        guard isThere.value else {
                            return [.respond(.error(FlotillaError(.unknownCluster, "no member yet")))]
                        }
                        return [.respond(cluster.located(at: cluster.nodes[1], leader: cluster.nodes[0]))]
                    default: return []
                    }
                },
            ]
        } _: { bench in
            let (_, messages) = try await bench.adder.messages()
            isThere.change { $0 = true }
            let uid = bench.cluster.uid(bench.nodes[1])
            // The new member must receive a keep-alive, or all its messages to the session would be lost.
            await bench.nodes[1].wait { tellings($0, to: uid) > 0 }
            #expect(tellings(bench.nodes[1].received, to: uid) > 0)
            let first = try await messages.first { _ in true }
            guard case .interrupted? = first else {
                Issue.record(
                    "what it had to tell before is lost, and the client does not hear that: \(String(describing: first))"
                )
                return
            }
        }
    }
}
