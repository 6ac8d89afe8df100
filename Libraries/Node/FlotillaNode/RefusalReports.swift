/// Limits the rate of log messages about refused connections. The remote side retries several times a second, so each
/// reason is logged immediately, and then once a minute for as long as it recurs.
struct RefusalReports {
    static let interval = Duration.seconds(60)
    /// The maximum number of distinct reasons that are tracked. Unknown remote hosts can cause any number of different
    /// reasons.
    static let limit = 64

    private struct Refusal {
        var reportedAt: ContinuousClock.Instant
        var count = 0
    }

    private var refusals: [String: Refusal] = [:]
    /// The shared state for refusals whose reasons are not tracked because `limit` was reached. At most one such
    /// refusal is logged per second.
    private var others: Refusal?

    /// Records a refused connection, and decides whether to log it.
    ///
    /// - Returns: `nil` if this refusal should not be logged. Otherwise, the number of refusals with this reason that
    ///   were suppressed since the last message.
    mutating func refused(_ reason: String, at now: ContinuousClock.Instant) -> Int? {
        if let refusal = refusals[reason], now < refusal.reportedAt + Self.interval {
            refusals[reason]?.count += 1
            return nil
        }
        let count = refusals[reason]?.count ?? 0
        if refusals.count >= Self.limit { refusals = refusals.filter { now < $0.value.reportedAt + Self.interval } }
        if refusals.count < Self.limit {
            refusals[reason] = Refusal(reportedAt: now)
            return count
        }
        if let last = others, now < last.reportedAt + .seconds(1) {
            others?.count += 1
            return nil
        }
        defer { others = Refusal(reportedAt: now) }
        return others?.count ?? 0
    }
}
