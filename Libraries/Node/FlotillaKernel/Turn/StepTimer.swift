/// Tells a step of many parts when its time is up. Reading the clock costs a tenth of a quick query, so the clock is read
/// less often while parts are quick, but at least after every eighth.
struct StepTimer {
    private static let quickNanoseconds: UInt64 = 20_000

    private let began: UInt64
    private var lastReading: UInt64
    private var stride = 1
    private var left = 1

    init(began: UInt64) { (self.began, lastReading) = (began, began) }

    /// Called after each part.
    mutating func isOver(by stopwatch: () -> UInt64) -> Bool {
        left -= 1
        guard left == 0 else { return false }
        let reading = stopwatch()
        stride = reading - lastReading < Self.quickNanoseconds ? min(2 * stride, 8) : 1
        (left, lastReading) = (stride, reading)
        return reading - began >= TurnBudget.stepNanoseconds
    }
}
