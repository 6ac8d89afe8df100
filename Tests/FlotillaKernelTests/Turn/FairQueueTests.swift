import Testing

@testable import FlotillaKernel

@Suite struct FairQueueTests {
    private var queue = FairQueue(headStart: 10)

    /// Serves flows that always have more.
    private mutating func serve(_ count: Int, cost: (Int) -> Int = { _ in 10 }) -> [Int] {
        (0..<count).compactMap { _ in
            guard let flow = queue.next() else { return nil }
            queue.wake(flow)
            queue.charge(cost(flow), to: flow)
            return flow
        }
    }

    @Test mutating func `flows get equal amounts, not equal numbers of turns`() {
        for flow in [0, 1] { queue.wake(flow) }
        #expect(serve(110) { $0 == 0 ? 100 : 10 }.count { $0 == 0 } == 10)
    }

    @Test mutating func `an idle flow goes first, but has saved nothing up`() {
        for flow in 0..<3 { queue.wake(flow) }
        _ = serve(300)
        queue.wake(7)
        #expect(serve(6) == [7, 7, 0, 1, 2, 7])
    }

    @Test mutating func `debt survives idleness`() {
        queue.charge(100, to: 1)
        for flow in [0, 1] { queue.wake(flow) }
        #expect(serve(12).firstIndex(of: 1) == 11)
    }
}
