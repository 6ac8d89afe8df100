/// Determines when a step that processes many small items, such as queries, has used up its time.
///
/// Reading the clock costs a tenth as much as a fast query. While the items are fast, the timer therefore reads the
/// clock less often, but at least after every eighth item.
struct StepTimer {
    private static let quickNanoseconds: UInt64 = 20_000

    private let end: UInt64
    private var lastReading: UInt64
    private var stride = 1
    private var left = 1

    init(began: UInt64, limit: UInt64 = TurnBudget.stepNanoseconds) { (end, lastReading) = (began + limit, began) }

    /// Returns whether the step has used up its time. Call this method after each item.
    mutating func isOver(by stopwatch: () -> UInt64) -> Bool {
        left -= 1
        guard left == 0 else { return false }
        let reading = stopwatch()
        stride = reading - lastReading < Self.quickNanoseconds ? min(2 * stride, 8) : 1
        (left, lastReading) = (stride, reading)
        return reading >= end
    }
}
