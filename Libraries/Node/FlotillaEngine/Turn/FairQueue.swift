import HeapModule

/// Shares a resource, such as a connection's bandwidth or a thread's time, among competing flows. The flow that has
/// used the least is served next (start-time fair queueing: Goyal, Vin and Cheng 1996).
///
/// A flow that was idle is served first, but its credit is limited to `headStart`. A flow that has used more than its
/// share keeps that debt while it is idle.
struct FairQueue {
    private struct Place: Comparable {
        var used: Int
        var expected: Int
        var flow: Flow

        static func < (left: Place, right: Place) -> Bool {
            (left.used + left.expected, left.flow) < (right.used + right.expected, right.flow)
        }
    }

    private let headStart: Int
    private var flows: [(used: Int, isWaiting: Bool)] = []
    private var waiting = Heap<Place>()
    /// The queue's virtual time: the highest resource usage that any competing flow had when `next` selected that flow.
    private var level = 0
    /// The number of flows that are waiting for the shared resource.
    private(set) var count = 0

    init(headStart: Int) { self.headStart = headStart }

    var isEmpty: Bool { count == 0 }

    /// The flows that are waiting for the shared resource, in no particular order.
    var all: [Flow] { waiting.unordered.map(\.flow) }

    func contains(_ flow: Flow) -> Bool { count > 0 && flow.index < flows.count && flows[flow.index].isWaiting }

    /// Adds a flow to the queue for the shared resource, unless the flow is already waiting.
    ///
    /// - Parameter amount: The amount of the resource that the flow expects to use. Among flows with equal usage, the
    ///   flow with the smallest amount is served first.
    mutating func wake(_ flow: Flow, expecting amount: Int = 0) {
        guard !contains(flow) else { return }
        charge(0, to: flow)
        flows[flow.index].isWaiting = true
        waiting.insert(Place(used: flows[flow.index].used, expected: amount, flow: flow))
        count += 1
    }

    /// Removes and returns the flow that may use the shared resource next, or returns `nil` if no flow is waiting.
    mutating func next() -> Flow? {
        while let first = waiting.popMin() {
            // If the flow was charged for more usage while it waited, its heap entry is stale, so reinsert the flow
            // with its current usage.
            guard first.used == flows[first.flow.index].used else {
                waiting.insert(Place(used: flows[first.flow.index].used, expected: first.expected, flow: first.flow))
                continue
            }
            flows[first.flow.index].isWaiting = false
            level = max(level, first.used)
            count -= 1
            return first.flow
        }
        return nil
    }

    /// Adds `amount` to the recorded resource usage of `flow`.
    mutating func charge(_ amount: Int, to flow: Flow) {
        while flows.count <= flow.index { flows.append((-headStart, false)) }
        flows[flow.index].used = max(flows[flow.index].used, level - headStart) + amount
    }
}
