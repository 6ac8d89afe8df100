import FlotillaClient
import FlotillaWire
import NIOCore

/// Writes that depend on what was read before.
extension ClusterClient {
    /// Repeats an attempt until it has no conflict.
    ///
    /// - Parameter attempt: returns `nil` after a conflict.
    nonisolated(nonsending) func retryingConflicts<Value>(
        until deadline: ContinuousClock.Instant, _ attempt: nonisolated(nonsending) () async throws -> Value?
    ) async throws -> Value {
        var longestPause = Duration.milliseconds(2)
        while true {
            if let value = try await attempt() { return value }
            guard .now + longestPause < deadline else {
                throw FlotillaError(.timeout, "each attempt had a conflict with other writers until the deadline")
            }
            // A random back-off keeps rivals from colliding again.
            try await Task.sleep(for: longestPause * Double.random(in: 0...1))
            longestPause = min(longestPause * 2, .milliseconds(200))
        }
    }

    /// Runs the client's updates of one key in turn. Side by side, all but one would have a conflict each time.
    nonisolated(nonsending) func inTurn<Value>(
        at key: some Hashable, until deadline: ContinuousClock.Instant,
        _ update: nonisolated(nonsending) () async throws -> Value
    ) async throws -> Value {
        // Keys with one hash only wait for each other.
        let hash = [name.hashValue, key.hashValue].hashValue
        return try await client.companion("updates") { KeyedSemaphores<Int>(1) }[hash].withPermit(
            within: deadline.timeLeft, update)
    }
}
