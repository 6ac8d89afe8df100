import HeapModule

/// Shares a resource, such as a connection's bandwidth or a thread's time, among competing flows. The flow that has
/// used the least is served next (start-time fair queueing: Goyal, Vin and Cheng 1996).
///
/// A flow that was idle is served first, but its credit is limited to `headStart`. A flow that has used more than its
/// share keeps that debt while it is idle. Flows are identified by small non-negative integers.
struct FairQueue {
    private struct Place: Comparable {
        var used: Int
        var expected: Int
        var flow: Int

        static func < (left: Place, right: Place) -> Bool {
            (left.used + left.expected, left.flow) < (right.used + right.expected, right.flow)
        }
    }

    private let headStart: Int
    private var flows: [(used: Int, isWaiting: Bool)] = []
    private var waiting = Heap<Place>()
    /// The queue's virtual time: the highest resource usage that any competing consumer (flow) had when `next` selected
    /// that flow.
    private var level = 0
    /// The number of consumers (flows) that are waiting for the shared resource.
    private(set) var count = 0

    init(headStart: Int) { self.headStart = headStart }

    var isEmpty: Bool { count == 0 }

    /// The consumers (flows) that are waiting for the shared resource, in no particular order.
    var all: [Int] { waiting.unordered.map(\.flow) }

    func contains(_ flow: Int) -> Bool { count > 0 && flow < flows.count && flows[flow].isWaiting }

    /// Adds a consumer (flow) to the queue for the shared resource, unless the flow is already waiting.
    ///
    /// - Parameter amount: The amount of the resource that the flow expects to use. Among flows with equal usage, the
    ///   flow with the smallest amount is served first.
    mutating func wake(_ flow: Int, expecting amount: Int = 0) {
        guard !contains(flow) else { return }
        charge(0, to: flow)
        flows[flow].isWaiting = true
        waiting.insert(Place(used: flows[flow].used, expected: amount, flow: flow))
        count += 1
    }

    /// Removes and returns the consumer (flow) that may use the shared resource next, or returns `nil` if no flow is
    /// waiting.
    mutating func next() -> Int? {
        while let first = waiting.popMin() {
            // If the consumer (flow) was charged for more usage while it waited, its heap entry is stale, so reinsert
            // the flow with its current usage.
            guard first.used == flows[first.flow].used else {
                waiting.insert(Place(used: flows[first.flow].used, expected: first.expected, flow: first.flow))
                continue
            }
            flows[first.flow].isWaiting = false
            level = max(level, first.used)
            count -= 1
            return first.flow
        }
        return nil
    }

    /// Adds `amount` to the recorded resource usage of the consumer `flow`.
    mutating func charge(_ amount: Int, to flow: Int) {
        while flows.count <= flow { flows.append((-headStart, false)) }
        flows[flow].used = max(flows[flow].used, level - headStart) + amount
    }
}
