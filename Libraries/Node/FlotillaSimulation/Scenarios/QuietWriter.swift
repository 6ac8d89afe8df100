import FlotillaKernel
import FlotillaWire

/// Writes small values, one at a time, to an otherwise idle cluster that shares nodes with busy clusters. Fails the
/// simulation if a write takes too long.
struct QuietWriter {
    private let leader: HostedServer
    private let host: Int
    private let client: ScenarioClient
    private let limit: UInt64
    private let rule: Violation.Rule
    private var open: (number: UInt64, since: UInt64)?

    /// Creates a writer that sends its commands to `leader`.
    ///
    /// - Parameter limit: The maximum latency of a write, in nanoseconds.
    init(_ leader: HostedServer, on host: Int, _ client: ScenarioClient, limit: UInt64, rule: Violation.Rule) {
        (self.leader, self.host, self.client, self.limit, self.rule) = (leader, host, client, limit, rule)
    }

    mutating func check(in world: World) {
        let now = world.scheduler.now
        guard let open, client.answer(open.number) == nil else {
            return open = (client.write(to: leader, on: host, bytes: 8), now)
        }
        if now > open.since + limit {
            world.fail(rule, "a quiet cluster has waited \((now - open.since) / 1_000_000) ms")
        }
    }
}
