import FlotillaConsensus
import FlotillaWire

/// Measures how busy the event loop is, and which servers use its time, in periods of ten seconds.
struct EventLoopLoad {
    private static let period = Duration.seconds(10)

    private var periodStart: Instant?
    private var delay = Duration.zero
    private var delayBefore = Duration.zero
    /// The time that each slot's server had used when the period began.
    private var totals: [UInt64] = []
    /// Thousandths of the last period, for the servers that have used at least one.
    private(set) var permille: [ServerUID: UInt64] = [:]

    /// How late periodic checks were at worst, in this period and the one before.
    var worstDelay: Duration { max(delay, delayBefore) }

    mutating func note(delay late: Duration, at now: Instant, servers: ServerTable) {
        // The first check has waited for the recovery.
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
