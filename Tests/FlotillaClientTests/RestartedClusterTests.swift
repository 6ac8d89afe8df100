import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests a cluster that is deleted and recreated under the same name. The first session has the same ID in both
/// clusters.
@Suite(.timeLimit(.minutes(1)), .realTime) struct RestartedClusterTests {
    /// Runs in a separate process, so that a crash does not abort the other tests.
    @Test func `a command that got no reply from the deleted cluster does not crash the client`() async {
        await #expect(processExitsWith: .success) {
            let isSecond = Counted(false)
            let refusals = Counted(1)
            try await Bench.with { cluster in
                var other = cluster
                other.id = ClusterID(high: 3, low: 4)
                let (old, new) = (cluster.leads(Adder()), other.leads(Adder()))
                let refusal = other
                return [
                    { received in
                        if !isSecond.value {
                            // The old cluster never replies to commands.
                            return received.commands.isEmpty ? old(received) : []
                        }
                        if case .queries(_, _, let items) = received, refusals.countDown() {
                            return [refusal.rejections(items, .unknownServer, from: refusal.nodes[0])]
                        }
                        return new(received)
                    }
                ]
            } _: { bench in
                async let late = bench.sum(adding: 5)
                await bench.nodes[0].wait { received in received.contains { !$0.commands.isEmpty } }
                isSecond.change { $0 = true }
                #expect(await bench.sum() == 0)
                try await bench.adder.openSession()
                #expect(await late == nil)
            }
        }
    }

    @Test func `a late sessionExpired from a deleted cluster does not drop the new cluster's session`() async throws {
        let isSecond = Counted(false)
        let refusals = Counted(1)
        try await Bench.with { cluster in
            var other = cluster
            other.id = ClusterID(high: 3, low: 4)
            let (old, new) = (cluster.leads(Adder()), other.leads(Adder()))
            let refusal = other
            return [
                { received in
                    if !isSecond.value {
                        switch received {
                        case .request(.openSession):
                            // Grant a 30 ms lease, so that the client sends a keep-alive every 10 ms.
                            return [.respond(.sessionOpened(SessionOpened(id: 1, leaseMilliseconds: 30)))]
                        case .request(.keepSessions):
                            return [.hold(.error(FlotillaError(.sessionExpired, "the cluster was deleted")))]
                        default: return old(received)
                        }
                    }
                    if case .queries(_, _, let items) = received, refusals.countDown() {
                        return [refusal.rejections(items, .unknownServer, from: refusal.nodes[0])]
                    }
                    return new(received)
                }
            ]
        } _: { bench in
            try await bench.adder.openSession()
            await bench.nodes[0].wait { received in
                received.contains { if case .request(.keepSessions) = $0 { true } else { false } }
            }
            isSecond.change { $0 = true }
            // The client learns of the new cluster, and opens a session there that has the same ID.
            #expect(await bench.sum() == 0)
            try await bench.adder.openSession()
            try await bench.clientHas { _, cluster in cluster.session.current?.id == 1 }
            bench.nodes[0].release()
            // The result of this query follows the released response on the connection, so the client has processed
            // that response.
            #expect(await bench.sum() == 0)
            #expect(await bench.sum(adding: 2) == 2)
            #expect(await bench.client.counters().sessionsOpened == 2)
        }
    }
}
