import FlotillaConsensus
import FlotillaWire

/// Measures the delay of the event loop, and each member's share of its time, in periods of ten seconds.
struct EventLoopLoad {
    private static let period = Duration.seconds(10)

    private var periodStart: Instant?
    private var delay = Duration.zero
    private var delayBefore = Duration.zero
    /// For each slot, the total event loop time that the slot's member had used when the current period began, in
    /// nanoseconds.
    private var totals: [UInt64] = []
    /// Each member's share of the event loop's time in the last period, in thousandths. Members with less than one
    /// thousandth are omitted.
    private(set) var permille: [ServerUID: UInt64] = [:]

    /// The longest delay of the periodic checks in the current and the previous period.
    var worstDelay: Duration { max(delay, delayBefore) }

    mutating func note(delay late: Duration, at now: Instant, servers: ServerTable) {
        // Ignore the delay of the first check, because that delay includes the node's recovery.
        guard let start = periodStart else { return periodStart = now }
        delay = max(delay, late)
        guard start + Self.period <= now else { return }
        (periodStart, delayBefore, delay, permille) = (now, delay, .zero, [:])
        while totals.count < servers.slotCount { totals.append(0) }
        for server in servers {
            let total = server.counters.loopNanoseconds
            let used = total - min(total, exchange(&totals[server.slot], with: total))
            let share = used * 1_000 / (now - start).wholeNanoseconds
            if share > 0 { permille[server.uid] = share }
        }
    }
}
