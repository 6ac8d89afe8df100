import Testing

@testable import FlotillaEngine

@Suite struct FairQueueTests {
    private var queue = FairQueue(headStart: 10)

    /// Serves the queue `count` times, requeueing each flow after it is served, and returns the flows in the order
    /// served.
    private mutating func serve(_ count: Int, cost: (Int) -> Int = { _ in 10 }) -> [Int] {
        (0..<count).compactMap { _ in
            guard let flow = queue.next() else { return nil }
            queue.wake(flow)
            queue.charge(cost(flow.index), to: flow)
            return flow.index
        }
    }

    @Test mutating func `flows receive equal total usage, rather than being served equally often`() {
        for flow in [0, 1] { queue.wake(Flow(index: flow)) }
        #expect(serve(110) { $0 == 0 ? 100 : 10 }.count { $0 == 0 } == 10)
    }

    @Test mutating func `a flow that was idle is served first, but has only a limited credit`() {
        for flow in 0..<3 { queue.wake(Flow(index: flow)) }
        _ = serve(300)
        queue.wake(Flow(index: 7))
        #expect(serve(6) == [7, 7, 0, 1, 2, 7])
    }

    @Test mutating func `a flow that used more than its share keeps that debt while it is idle`() {
        queue.charge(100, to: Flow(index: 1))
        for flow in [0, 1] { queue.wake(Flow(index: flow)) }
        #expect(serve(12).firstIndex(of: 1) == 11)
    }
}
