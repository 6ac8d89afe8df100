import FlotillaConsensus
import FlotillaWire

/// Detects members whose storage jobs repeatedly fail for lack of disk space.
struct SpaceFailures {
    /// How long a member's jobs must keep failing before the failure is considered persistent. Other jobs may free disk
    /// space within this time.
    private static let timeout = Duration.seconds(20)
    /// How long a failure is remembered. A failed job is retried after a second, but a large job can run much longer
    /// before it fails again.
    private static let lifetime = Duration.seconds(30)

    private var failures: [ServerUID: (first: Instant, last: Instant)] = [:]

    mutating func note(_ server: ServerUID, at now: Instant) { failures[server, default: (now, now)].last = now }

    mutating func expire(at now: Instant) {
        if !failures.isEmpty { failures = failures.filter { now - $0.value.last < Self.lifetime } }
    }

    func isPersistent(for server: ServerUID) -> Bool {
        failures[server].map { $0.last - $0.first >= Self.timeout } ?? false
    }
}
