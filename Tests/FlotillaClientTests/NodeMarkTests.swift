import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

/// Tests `markNodeAsEmpty`, which asks a node to confirm that it hosts no members.
@Suite(.timeLimit(.minutes(1)), .realTime) struct NodeMarkTests {
    /// The node responds with `busy` twice, and then with `refused`, as if it still hosted a member.
    @Test func `markNodeAsEmpty retries while the node is busy`() async throws {
        let busy = Counted(2)
        try await Bench.with { _ in
            [
                { received in
                    guard case .request(.fleet(.markNode)) = received else { return [] }
                    return [.respond(.error(FlotillaError(busy.countDown() ? .busy : .refused, "not now")))]
                }
            ]
        } _: { bench in
            #expect(await code { try await bench.client.markNodeAsEmpty(bench.nodes[0].name) } == .refused)
            #expect(busy.value == -1)
        }
    }
}
