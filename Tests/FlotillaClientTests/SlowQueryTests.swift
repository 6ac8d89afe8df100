import FlotillaClient
import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

/// Tests a leader that reports a slow query and then falls silent, while another node becomes the leader.
@Suite(.timeLimit(.minutes(1)), .realTime) struct SlowQueryTests {
    /// The number of query frames that each node has received.
    private let first = Counted(0)
    private let second = Counted(0)

    private func withBlockedLeader(
        isFinal: Bool, replacedAfter count: Int, _ body: (Bench) async throws -> Void
    ) async throws {
        try await Bench.with(nodes: 2) { configuration in
            configuration.suspicionTimeout = .milliseconds(100)
        } scripts: { [first, second] cluster in
            let (old, new) = (
                cluster.leads(Adder(), on: cluster.nodes[0]), cluster.leads(Adder(), on: cluster.nodes[1])
            )
            return [
                { received in
                    guard case .queries(let server, _, _) = received else {
                        return first.value == 0 ? old(received) : [.bytes(ByteBuffer())]
                    }
                    first.change { $0 += 1 }
                    return first.value == 1 ? [.bytes(SlowQueryNotice(server: server, isFinal: isFinal).frame)] : []
                },
                { received in
                    if case .queries = received { second.change { $0 += 1 } }
                    guard case .request(.locate) = received, first.value < count else { return new(received) }
                    return [.respond(cluster.located(at: cluster.nodes[1], leader: cluster.nodes[0]))]
                },
            ]
        } _: { bench in
            try await body(bench)
        }
    }

    @Test func `neither a slow query nor a query that follows it to the node is resent`() async throws {
        try await withBlockedLeader(isFinal: true, replacedAfter: 2) { bench in
            let slow = Task { [adder = bench.adder] in try await adder.query(Nothing(), timeout: .seconds(50)) }
            while first.value == 0 { await Task.yield() }
            #expect(await code { _ = try await bench.adder.query(Nothing(), timeout: .seconds(2)) } == .timeout)
            #expect(second.value == 0)
            slow.cancel()
        }
    }

    @Test func `a query fails over if its node falls silent before the final notice`() async throws {
        try await withBlockedLeader(isFinal: false, replacedAfter: 1) { bench in
            let sum = try await bench.adder.query(Nothing(), timeout: .seconds(50))
            #expect(sum == 0 && second.value == 1)
        }
    }

    @Test func `the end of a hold does not resend a query whose node is still the leader`() async throws {
        try await Bench.with(nodes: 1) { _ in
        } scripts: { [first] cluster in
            let leader = cluster.leads(Adder(), on: cluster.nodes[0])
            return [
                { received in
                    guard case .queries(let server, _, _) = received else { return leader(received) }
                    first.change { $0 += 1 }
                    return [.bytes(SlowQueryNotice(server: server, isFinal: false).frame)]
                }
            ]
        } _: { bench in
            // The hold ends after two seconds.
            #expect(await code { _ = try await bench.adder.query(Nothing(), timeout: .seconds(3)) } == .timeout)
            #expect(first.value == 1)
        }
    }
}
