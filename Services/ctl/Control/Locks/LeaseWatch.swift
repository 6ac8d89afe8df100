import FlotillaCommandLine

/// Derives the deadline of a command that holds a lock from the session's lease, so that the command is killed before
/// the lock can be granted to another client.
struct LeaseWatch: Sendable {
    private let expiry: @Sendable () async -> ContinuousClock.Instant?
    /// The time allowed for SIGKILL to take effect before the lease expires: a tenth of the lease, but at most one
    /// second.
    private var margin = Duration.zero

    /// Creates a watcher that polls `expiry`.
    ///
    /// - Parameter expiry: returns the earliest time at which the session can expire, or `nil` if that is unknown.
    init(_ expiry: @escaping @Sendable () async -> ContinuousClock.Instant?) { self.expiry = expiry }

    /// Returns the command's deadline according to the current lease. Every call except the first sleeps briefly before
    /// it checks, but not so long that it would miss a renewal before the old deadline.
    ///
    /// - Throws: `CancellationError`.
    mutating func nextDeadline() async throws -> ChildProcess.Deadline {
        // Poll, since the client does not announce renewals.
        try await Task.sleep(for: margin / 2)
        while true {
            let end = await expiry()
            try Task.checkCancellation()
            if let end, end > .now {
                // The safety margin is a tenth of the session lease, but the lease's length is unknown here if the
                // nodes chose it. Use the longest remaining lease time seen so far as a lower bound for that length.
                margin = max(margin, min((end - .now) / 10, .seconds(1)))
                return ChildProcess.Deadline(terminate: end - margin * 2, kill: end - margin)
            }
            try await Task.sleep(for: .milliseconds(50))
        }
    }
}
