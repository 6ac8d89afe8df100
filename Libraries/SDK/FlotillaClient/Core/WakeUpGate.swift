/// Decides when a submission must wake the client's event loop.
///
/// One wake-up covers all operations that are submitted before the event loop drains the queue. When the event loop
/// resumes many tasks at once, most of them are about to submit another operation. The gate then holds back the
/// wake-up until those tasks have run, so that their operations share one frame.
struct WakeUpGate {
    /// The number of held operations that wake the event loop, so that the node has work while further tasks run.
    static let heldOperationsMax = 256

    private var isPending = false
    /// The number of operations that wait for the end of the hold, or `nil` if there is no hold.
    private var held: Int?
    /// The number of tasks that were resumed during the latest hold, and the number of operations that tasks have
    /// submitted since that hold began.
    private var tasks = (resumed: 0, submitted: 0)

    /// Returns whether the caller must wake the event loop for a new operation.
    ///
    /// - Parameter mayWait: Whether the operation may wait for the end of a hold.
    mutating func isWakeUpNeeded(mayWait: Bool) -> Bool {
        if mayWait { tasks.submitted += 1 }
        guard !isPending else { return false }
        if mayWait, let count = held, count + 1 < Self.heldOperationsMax {
            held = count + 1
            return false
        }
        isPending = true
        return true
    }

    /// Whether the end of a hold will wake the event loop for every operation in the queue.
    var isHolding: Bool { held != nil && !isPending }

    /// Whether nearly all resumed tasks have submitted another operation, so that the others will probably do so too.
    var expectsStragglers: Bool {
        let missing = tasks.resumed - tasks.submitted
        return isHolding && missing > 0 && missing <= tasks.resumed / 8
    }

    /// Records that the event loop will drain the queue without a wake-up.
    mutating func expectDrain() { isPending = true }

    /// Records that the event loop has taken all operations.
    mutating func drained() {
        isPending = false
        if held != nil { held = 0 }
    }

    /// Starts a hold for `count` tasks, and returns `false` if the gate was already holding.
    @discardableResult
    mutating func hold(for count: Int) -> Bool {
        tasks.resumed += count
        guard held == nil else { return false }
        (held, tasks) = (0, (resumed: count, submitted: 0))
        return true
    }

    /// Ends a hold, and returns whether the caller must wake the event loop.
    mutating func release() -> Bool { (held.take() ?? 0) > 0 && isWakeUpNeeded(mayWait: false) }
}
