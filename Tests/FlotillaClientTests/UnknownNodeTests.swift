import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

/// Tests adding a member on a node that the leader does not know.
@Suite(.timeLimit(.minutes(1)), .realTime) struct UnknownNodeTests {
    private static let refusal = FlotillaError(.unreachable, "node n1 has never heard from a node named n9")

    /// Calls `addMember`, and returns its error and the number of requests that the leader received.
    ///
    /// - Parameter refusals: How many times the leader responds that it does not know the node.
    private func add(refusals: Int, timeout: Duration) async throws -> (failure: FlotillaError?, requests: Int) {
        let left = Counted(refusals)
        var result: (failure: FlotillaError?, requests: Int) = (nil, 0)
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [{ $0.isChange && left.countDown() ? [.respond(.error(Self.refusal))] : leads($0) }]
        } _: { bench in
            let node = try NodeName("n9")
            do { try await bench.adder.addMember(on: node, timeout: timeout) } catch let error as FlotillaError {
                result.failure = error
            }
            result.requests = bench.nodes[0].received.count(where: \.isChange)
        }
        return result
    }

    @Test func `addMember on an unknown node retries with backoff, and reports the leader's reason`()
        async throws
    {
        let (failure, requests) = try await add(refusals: .max, timeout: .seconds(3))
        #expect(failure == Self.refusal)
        #expect((2..<40).contains(requests), "\(requests)")
    }

    @Test func `addMember succeeds once the leader knows the new member's node`() async throws {
        let (failure, requests) = try await add(refusals: 2, timeout: .seconds(30))
        #expect(failure == nil && requests == 3)
    }
}

extension Received {
    fileprivate var isChange: Bool { if case .request(.changeMembers) = self { true } else { false } }
}
