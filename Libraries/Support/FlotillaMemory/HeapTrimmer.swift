/// Decides when a service returns unused heap memory to the operating system.
///
/// Trimming briefly blocks all allocations, and each released page causes a page fault if it is needed again. The heap
/// therefore keeps as much memory as the process has recently needed, unless the process is near its memory limit.
package struct HeapTrimmer: Sendable {
    private static let period = Duration.seconds(10)
    /// The resident memory allowed for the executable, its stacks and its buffers, in addition to the memory known to
    /// be in use.
    private static let baseBytes = 64 << 20

    private let limit: Int?
    private var periodStart = Duration.zero
    /// The highest memory demand of the current period, in bytes.
    private var peak = 0
    private var last: (time: Duration, resident: Int, needed: Int)?

    package init(limit: Int?) { self.limit = limit }

    /// How many freed bytes the allocator should keep between trims, or `nil` if the memory limit is too low to keep more
    /// than the allocator's own maximum of 64 MiB.
    ///
    /// A flush frees the entries of one or more write-ahead log files at once. If the allocator returned that memory,
    /// page faults for the next entries would take a third of the processor time of a large command.
    package var retainedBytes: Int? {
        let bytes = min(256 << 20, (limit ?? .max) / 16)
        return bytes > 64 << 20 ? bytes : nil
    }

    /// Records the current memory use, and returns whether the caller should trim the heap now.
    ///
    /// - Parameters:
    ///   - needed: the bytes that the process knows to be in use.
    ///   - now: the time of a monotonic clock.
    package mutating func isDue(resident: Int, needed: Int, at now: Duration) -> Bool {
        peak = max(peak, needed)
        // Forget the last trim if it freed at least 8 MiB, because only an ineffective trim should delay the next trim.
        if let before = last?.resident, before - resident >= 8 << 20 { last = nil }
        let isNearLimit = limit.map { resident > $0 / 4 * 3 } ?? false
        guard now - periodStart >= (isNearLimit ? .seconds(1) : Self.period) else { return false }
        let kept = isNearLimit ? needed : peak + peak / 4
        periodStart = now
        peak = needed
        guard resident > kept + Self.baseBytes else { return false }
        // If the last trim freed nothing and memory use has hardly changed, retry only after a pause. A retry is still
        // useful, because memory that `needed` does not include, such as a snapshot's, may have been freed.
        let pause = Duration.seconds(isNearLimit ? 3 : 60)
        if let last, abs(resident - last.resident) + abs(needed - last.needed) < 8 << 20, now - last.time < pause {
            return false
        }
        last = (now, resident, needed)
        return true
    }
}
