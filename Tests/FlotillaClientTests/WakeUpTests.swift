import NIOCore
import NIOEmbedded
import Testing

@testable import FlotillaClient

/// Tests when a submission wakes the client's event loop.
@Suite struct WakeUpTests {
    private func wakeUps(_ gate: inout WakeUpGate, for count: Int, mayWait: Bool = true) -> [Int] {
        (1...count).filter { _ in gate.isWakeUpNeeded(mayWait: mayWait) }
    }

    @Test func `only the first operation after a drain wakes the event loop`() {
        var gate = WakeUpGate()
        #expect(wakeUps(&gate, for: 3) == [1])
        gate.drained()
        #expect(wakeUps(&gate, for: 3) == [1])
    }

    @Test func `the end of a hold wakes the event loop once, and only if operations wait`() {
        var gate = WakeUpGate()
        gate.hold(for: 8)
        #expect(wakeUps(&gate, for: 3).isEmpty)
        gate.hold(for: 8)
        let releases = [gate.release(), gate.release()]
        #expect(releases == [true, false])
        gate.drained()
        gate.hold(for: 8)
        #expect(wakeUps(&gate, for: 3).isEmpty)
        gate.drained()
        let isNeeded = gate.release()
        #expect(!isNeeded)
        #expect(wakeUps(&gate, for: 3) == [1])
    }

    @Test func `pipelines, callbacks and many operations do not wait for the end of a hold`() {
        var gate = WakeUpGate()
        gate.hold(for: 8)
        #expect(wakeUps(&gate, for: 2, mayWait: false) == [1])
        gate.drained()
        #expect(wakeUps(&gate, for: 300) == [WakeUpGate.heldOperationsMax])
    }

    @Test func `stragglers are expected only if nearly all resumed tasks have submitted an operation`() {
        var gate = WakeUpGate()
        for _ in 0..<2 {
            gate.hold(for: 8)
            gate.hold(for: 8)
            let expecting = (1...17).filter { _ in !gate.isWakeUpNeeded(mayWait: true) && gate.expectsStragglers }
            #expect(expecting == [14, 15])
            _ = gate.release()
            gate.drained()
        }
        gate.hold(for: 8)
        #expect(wakeUps(&gate, for: 7).isEmpty)
        _ = gate.release()
        #expect(!gate.expectsStragglers, "after the hold")
    }

    private func waiter(_ continuation: UnsafeContinuation<RawResult, any Error>) -> SubmissionQueue.Waiter {
        SubmissionQueue.Waiter(
            route: 0, kind: .localQuery, item: ByteBuffer(repeating: 0, count: 12), sink: .caller(.task(continuation)),
            correlation: 1, deadline: .distantFuture)
    }

    @Test func `a hold that no task ends lasts exactly its timeout, even if an earlier hold has set the timer`() async {
        let queue = SubmissionQueue(countLimit: 10, byteLimit: 1_000)
        // The continuation only makes the operation belong to a task, so its error is irrelevant.
        _ = try? await withUnsafeThrowingContinuation { continuation in
            let loop = EmbeddedEventLoop()
            let holder = WakeUpHolder(queue, on: loop)
            var drains = 0
            holder.hold(for: 8) { drains += 1 }
            #expect(!queue.releaseWakeUps())
            loop.advanceTime(by: .milliseconds(1))
            holder.hold(for: 8) { drains += 1 }
            _ = queue.submitOrWait(waiter(continuation))
            loop.advanceTime(by: WakeUpHolder.timeout - .nanoseconds(1))
            holder.hold(for: 8) { drains += 1 }
            #expect(drains == 0)
            loop.advanceTime(by: .nanoseconds(1))
            #expect(drains == 1)
            continuation.resume(throwing: CancellationError())
        }
    }

    @Test func `released capacity needs a drain during a hold only if operations wait for capacity`() async {
        let queue = SubmissionQueue(countLimit: 1, byteLimit: 1_000)
        // The continuation only makes the operation belong to a task, so its error is irrelevant.
        _ = try? await withUnsafeThrowingContinuation { continuation in
            #expect(queue.holdWakeUps(for: 8))
            _ = queue.submitOrWait(waiter(continuation))
            #expect(!queue.release(count: 0, bytes: 0))
            _ = queue.submitOrWait(waiter(continuation))
            #expect(queue.release(count: 1, bytes: 12))
            #expect(queue.drain().frames.map(\.items.count) == [2])
            continuation.resume(throwing: CancellationError())
        }
    }
}
