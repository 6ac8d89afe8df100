import FlotillaClient
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(1)), .realTime) struct WaitingTests {
    @Test func `a signal that is raised twice without a waiter satisfies exactly one later wait`() async {
        let signal = Signal()
        signal.raise()
        signal.raise()
        #expect(await signal.wait())
        #expect(await ContinuousClock().measure { await signal.wait(atMost: .milliseconds(20)) } >= .milliseconds(20))
    }

    @Test func `a signal still wakes a task after earlier waits have timed out`() async {
        let signal = Signal()
        for _ in 0..<2_000 { await signal.wait(atMost: .zero) }
        async let isWoken = signal.wait()
        signal.raise()
        #expect(await isWoken)
    }

    @Test func `waiting for a signal returns false if the task is cancelled`() async {
        let task = Task { await Signal().wait() }
        task.cancel()
        #expect(await !task.value)
    }

    @Test func `a semaphore permit passes on when its work finishes or exceeds the time limit`() async throws {
        let semaphore = AsyncSemaphore(1, longest: .seconds(1))
        let start = ContinuousClock.now
        let second = try await semaphore.withPermit {
            let cancelled = Task { try await semaphore.withPermit { try Task.checkCancellation() } }
            cancelled.cancel()
            _ = await cancelled.result
            return try await semaphore.withPermit { ContinuousClock.now }
        }
        #expect(second - start >= .seconds(1))
        #expect(try await semaphore.withPermit(within: .zero) { 1 } == 1)
    }

    @Test func `waiting for a semaphore permit throws at the timeout`() async {
        let semaphore = AsyncSemaphore(0)
        await #expect(throws: FlotillaError.self) { try await semaphore.withPermit(within: .zero) {} }
    }

    @Test func `each key keeps its own semaphore while many other keys are used and released`() async throws {
        let semaphores = KeyedSemaphores<Int>(2)
        try await semaphores[0].withPermit {
            try await semaphores[0].withPermit {
                for key in 1...100 { try await semaphores[key].withPermit(within: .zero) {} }
                await #expect(throws: FlotillaError.self) { try await semaphores[0].withPermit(within: .zero) {} }
            }
        }
    }
}
