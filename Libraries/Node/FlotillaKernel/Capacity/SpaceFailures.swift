import FlotillaConsensus
import FlotillaWire

/// Finds the servers whose storage jobs keep failing for lack of disk space.
struct SpaceFailures {
    /// Other jobs may free disk space within this time.
    private static let patience = Duration.seconds(20)
    /// A failed job is retried after a second, but a large job takes time to fail again.
    private static let lifetime = Duration.seconds(30)

    private var failures: [ServerUID: (first: Instant, last: Instant)] = [:]

    mutating func note(_ server: ServerUID, at now: Instant) { failures[server, default: (now, now)].last = now }

    mutating func expire(at now: Instant) {
        if !failures.isEmpty { failures = failures.filter { now - $0.value.last < Self.lifetime } }
    }

    func isPersistent(for server: ServerUID) -> Bool {
        failures[server].map { $0.last - $0.first >= Self.patience } ?? false
    }
}
