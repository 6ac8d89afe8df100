/// A doubly linked list, in time order, of the invocation and return events of the operations that the search has not
/// linearized yet. `lift` removes an operation's two events, and `unlift` restores them in last-in, first-out order.
///
/// At equal times, invocations come before returns, so two operations that meet at one instant are treated as
/// concurrent.
struct EventList {
    /// The index of the operation to which each event belongs. Event 0 is the head of the list and has no operation.
    private(set) var operation: [Int] = [-1]
    /// For each event, whether it is a return rather than an invocation.
    private(set) var isReturn: [Bool] = [false]
    private var next: [Int]
    private var previous: [Int]
    private var invocation: [Int]
    private var completion: [Int]

    /// Creates the list for operations with these invocation and return times.
    init(_ times: [(invoked: UInt64, returned: UInt64)]) {
        invocation = Array(repeating: 0, count: times.count)
        completion = invocation
        var events: [(time: UInt64, isReturn: Bool, operation: Int)] = []
        events.reserveCapacity(times.count * 2)
        for (number, time) in times.enumerated() {
            events.append((time.invoked, false, number))
            events.append((time.returned, true, number))
        }
        events.sort { left, right in
            if left.time != right.time { return left.time < right.time }
            if left.isReturn != right.isReturn { return right.isReturn }
            return left.operation < right.operation
        }
        for (place, event) in events.enumerated() {
            operation.append(event.operation)
            isReturn.append(event.isReturn)
            if event.isReturn {
                completion[event.operation] = place + 1
            } else {
                invocation[event.operation] = place + 1
            }
        }
        let count = operation.count
        next = (0..<count).map { ($0 + 1) % count }
        previous = (0..<count).map { ($0 + count - 1) % count }
    }

    /// Returns the next event, or 0 at the end of the list. `after(0)` is the first event.
    func after(_ event: Int) -> Int { next[event] }

    /// Returns the event after an operation's invocation. The operation must be in the list.
    func afterInvocation(of operation: Int) -> Int { next[invocation[operation]] }

    /// Removes an operation's invocation and return events from the list.
    mutating func lift(_ operation: Int) {
        for event in [invocation[operation], completion[operation]] {
            next[previous[event]] = next[event]
            previous[next[event]] = previous[event]
        }
    }

    /// Puts an operation's events back into the list. Operations must be restored in the reverse order of their removal
    /// by `lift`.
    mutating func unlift(_ operation: Int) {
        for event in [completion[operation], invocation[operation]] {
            next[previous[event]] = event
            previous[next[event]] = event
        }
    }
}
