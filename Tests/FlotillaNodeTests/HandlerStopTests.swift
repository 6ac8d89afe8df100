import FlotillaMachine
import FlotillaWire
import Logging
import NIOCore
import TestSupport
import Testing

@testable import FlotillaNode

/// Tests what happens to handler calls when a node stops.
@Suite(.timeLimit(.minutes(1)), .realTime) struct HandlerStopTests {
    @Test func `queued handler calls are discarded when the node stops`() async throws {
        let (calls, begun) = AsyncStream.makeStream(of: ByteBuffer.self)
        let runner = HandlerRunner(
            [
                "slow": { call in
                    begun.yield(call.argument)
                    // Block until the node cancels this call.
                    try await Task.sleep(for: .seconds(3_600))
                }
            ], logger: Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() }))
        let server = try ServerID("jobs@n1")
        for number in 1...3 as ClosedRange<UInt8> {
            runner.run(HandlerCall(handler: "slow", server: server, argument: ByteBuffer(integer: number)))
        }
        var taken = calls.makeAsyncIterator()
        let first = await taken.next()
        #expect(first == ByteBuffer(integer: UInt8(1)))
        await runner.stop()
        begun.finish()
        let second = await taken.next()
        #expect(second == nil)
    }
}
