import TestSupport
import Testing

struct WeightedSemaphoreTests {
    @Test func `a share of the whole capacity waits until all other shares are released`() async {
        let semaphore = WeightedSemaphore(capacity: 2)
        await semaphore.acquire(1)
        await semaphore.acquire(1)
        let whole = Task { await semaphore.acquire(2) }
        let observer = Task { while await semaphore.waitingCount == 0, !Task.isCancelled { await Task.yield() } }
        let finished = Task {
            await whole.value
            observer.cancel()
        }
        await observer.value
        await semaphore.release(1)
        #expect(await semaphore.waitingCount == 1)
        await semaphore.release(1)
        #expect(await semaphore.waitingCount == 0)
        await finished.value
    }
}
