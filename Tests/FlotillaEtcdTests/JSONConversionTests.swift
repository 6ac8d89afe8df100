import FlotillaServing
import NIOCore
import NIOPosix
import Testing

@testable import FlotillaEtcd

struct JSONConversionTests {
    @Test(arguments: [(bytes: 4 << 10, isOnLoop: true), (bytes: 4 << 10 + 1, isOnLoop: false)])
    func `only a small message is converted on the event loop`(bytes: Int, isOnLoop: Bool) async throws {
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let task = Task(executorPreference: LoopExecutor(loop)) {
            try await JSONResponder.convert(byteCount: bytes) { loop.inEventLoop }
        }
        #expect(try await task.value == isOnLoop)
    }
}
