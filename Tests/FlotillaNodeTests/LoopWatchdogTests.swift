import NIOCore
import NIOPosix
import TestSupport
import Testing

@testable import FlotillaNode

@Suite(.timeLimit(.minutes(1)), .realTime) struct LoopWatchdogTests {
    @Test func `the watchdog detects a blocked event loop, and is released when the loop shuts down`() async throws {
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let (loop, isStuck) = (group.next(), Monitor(false))
        weak var held: Monitor<Bool>?
        do {
            let untouched = Monitor(false)
            held = untouched
            loop.execute { LoopWatchdog.watch(loop, timeout: .hours(1)) { untouched.withLock { $0 = true } } }
        }
        let wasNoticed = loop.submit {
            LoopWatchdog.watch(loop, timeout: .milliseconds(20)) { isStuck.withLock { $0 = true } }
            return isStuck.wait(nanoseconds: 50_000_000_000, until: { $0 }, then: { $0 })
        }
        #expect(try await wasNoticed.get() && held != nil)
        try await group.shutdownGracefully()
        #expect(held == nil, "a stopped node could end its process later")
    }
}
