/// Decides when a service gives its free heap back to the system.
///
/// Trimming stops all allocations for a moment, and pages that are needed again cost a fault each. So the heap keeps what
/// the process has needed lately, unless the process is near its limit.
package struct HeapTrimmer: Sendable {
    private static let period = Duration.seconds(10)
    /// The program, its stacks and its buffers.
    private static let baseBytes = 64 << 20

    private let limit: Int?
    private var periodStart = Duration.zero
    /// The most that the process has needed in this period.
    private var peak = 0
    private var last: (time: Duration, resident: Int, needed: Int)?

    package init(limit: Int?) { self.limit = limit }

    /// - Parameters:
    ///   - needed: the bytes that the process knows to be in use.
    ///   - now: the time of a steady clock.
    package mutating func isDue(resident: Int, needed: Int, at now: Duration) -> Bool {
        peak = max(peak, needed)
        // Only a trim that has freed nothing delays the next trim.
        if let before = last?.resident, before - resident >= 8 << 20 { last = nil }
        let isNearLimit = limit.map { resident > $0 / 4 * 3 } ?? false
        guard now - periodStart >= (isNearLimit ? .seconds(1) : Self.period) else { return false }
        let kept = isNearLimit ? needed : peak + peak / 4
        periodStart = now
        peak = needed
        guard resident > kept + Self.baseBytes else { return false }
        // The last trim has freed nothing, and nothing seems to have changed. But memory that is not counted may be free by
        // now, such as that of a snapshot.
        let pause = Duration.seconds(isNearLimit ? 3 : 60)
        if let last, abs(resident - last.resident) + abs(needed - last.needed) < 8 << 20, now - last.time < pause {
            return false
        }
        last = (now, resident, needed)
        return true
    }
}
