import HeapModule

/// Shares a rate, such as bytes on a link or time on a thread, among flows. The flow that has had least goes next
/// (start-time fair queueing: Goyal, Vin and Cheng 1996).
///
/// A flow that was idle goes first, but has saved up no more than `headStart`. A flow that has had too much keeps its
/// debt while it is idle. Flows are small numbers, and not negative.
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
    /// The most that any flow had used when its turn came.
    private var level = 0
    /// How many flows wait.
    private(set) var count = 0

    init(headStart: Int) { self.headStart = headStart }

    var isEmpty: Bool { count == 0 }

    /// The flows that wait, in no order.
    var all: [Int] { waiting.unordered.map(\.flow) }

    func contains(_ flow: Int) -> Bool { count > 0 && flow < flows.count && flows[flow].isWaiting }

    /// Lets a flow wait for its turn, unless it does already.
    ///
    /// - Parameter amount: how much it will take. Of flows that begin together, the modest ones go first.
    mutating func wake(_ flow: Int, expecting amount: Int = 0) {
        guard !contains(flow) else { return }
        charge(0, to: flow)
        flows[flow].isWaiting = true
        waiting.insert(Place(used: flows[flow].used, expected: amount, flow: flow))
        count += 1
    }

    /// Takes out the flow whose turn it is.
    mutating func next() -> Int? {
        while let first = waiting.popMin() {
            // It was charged while it waited.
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

    /// Counts what a flow has had.
    mutating func charge(_ amount: Int, to flow: Int) {
        while flows.count <= flow { flows.append((-headStart, false)) }
        flows[flow].used = max(flows[flow].used, level - headStart) + amount
    }
}
