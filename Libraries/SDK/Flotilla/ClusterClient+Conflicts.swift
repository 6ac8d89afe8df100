import FlotillaClient
import FlotillaWire
import NIOCore

/// Helpers for read-modify-write operations, which use optimistic concurrency control.
extension ClusterClient {
    /// Repeats `attempt` until it completes without a conflict with another writer. Throws `timeout` at the deadline.
    ///
    /// - Parameter attempt: Returns its result, or `nil` after a conflict.
    nonisolated(nonsending) func retryingConflicts<Value>(
        until deadline: ContinuousClock.Instant, _ attempt: nonisolated(nonsending) () async throws -> Value?
    ) async throws -> Value {
        var longestPause = Duration.milliseconds(2)
        while true {
            if let value = try await attempt() { return value }
            guard .now + longestPause < deadline else {
                throw FlotillaError(.timeout, "each attempt had a conflict with other writers until the deadline")
            }
            // Wait for a random time, so that the competing writers do not conflict again.
            try await Task.sleep(for: longestPause * Double.random(in: 0...1))
            longestPause = min(longestPause * 2, .milliseconds(200))
        }
    }

    /// Serializes this client's updates of one key. If the updates ran concurrently, all but one of them would conflict
    /// in each round.
    nonisolated(nonsending) func inTurn<Value>(
        at key: some Hashable, until deadline: ContinuousClock.Instant,
        _ update: nonisolated(nonsending) () async throws -> Value
    ) async throws -> Value {
        // A hash collision is harmless: it only makes the updates of two different keys wait for each other.
        let hash = [name.hashValue, key.hashValue].hashValue
        return try await client.companion("updates") { KeyedSemaphores<Int>(1) }[hash].withPermit(
            within: deadline.timeLeft, update)
    }
}
