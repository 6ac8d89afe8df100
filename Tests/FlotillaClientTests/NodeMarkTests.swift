import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

/// How a client has a node confirm that it is empty.
@Suite(.timeLimit(.minutes(1)), .realTime) struct NodeMarkTests {
    /// The node is busy twice, and then says that it has a server.
    @Test func `a node that is still writing is asked until it has an answer`() async throws {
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
