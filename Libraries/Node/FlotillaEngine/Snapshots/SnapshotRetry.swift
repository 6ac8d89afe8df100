import FlotillaConsensus
import FlotillaLog

/// Records why a member's last snapshot failed, and decides when the member tries again.
///
/// No failure is permanent, because a later command may remove the value that could not be encoded. Each attempt may
/// encode the whole state, so the pause between attempts doubles from 1 to 256 seconds.
package struct SnapshotRetry {
    enum Cause: Equatable {
        /// The state machine has never provided a snapshot. That is allowed, and is not reported as a fault.
        case unsupported
        /// The state machine could not encode its state.
        case machine(reason: String)
        /// The disk was full. The next attempt waits until the node retries all of its failed writes.
        case diskFull
    }

    private struct Failure {
        var cause: Cause
        var attempts: Int
        /// The end of the pause before the next attempt, or `nil` once the next attempt may start.
        var pauseEnd: Instant?
        var isLogAtLimit = false
    }

    @Indirect private var failure: Failure?

    /// Why snapshots are failing, for operators; `nil` if there is no fault.
    package var fault: String? {
        switch failure?.cause {
        case .machine(let reason): reason
        case .diskFull: "the disk is full"
        case .unsupported, nil: nil
        }
    }

    /// Whether the state machine caused the last failure. Other work must then not wait for a snapshot.
    var isBlockedByMachine: Bool { failure.map { $0.cause != .diskFull } ?? false }

    var hasMachineFault: Bool { isBlockedByMachine && fault != nil }

    /// Whether the log, which cannot be compacted, must stop growing.
    var isLogAtLimit: Bool {
        get { failure?.isLogAtLimit ?? false }
        set { failure?.isLogAtLimit = newValue }
    }

    var waitsForDiskSpace: Bool { failure?.cause == .diskFull && failure?.pauseEnd != nil }

    /// Returns whether a snapshot may be attempted now.
    ///
    /// - Parameter isRequested: Whether a client waits for the snapshot. A requested snapshot ignores the pause after a
    ///   failure, unless the disk was full.
    func allowsAttempt(isRequested: Bool) -> Bool { failure?.pauseEnd == nil || isRequested && !waitsForDiskSpace }

    /// Whether the pause after a failure of the state machine has elapsed.
    func isDue(at now: Instant) -> Bool { isBlockedByMachine && failure?.pauseEnd.map { $0 <= now } == true }

    mutating func recordFailure(_ cause: Cause, at now: Instant) {
        // A requested attempt during a pause does not postpone the automatic attempt.
        if isBlockedByMachine, failure?.pauseEnd != nil {
            failure?.cause = cause
            return
        }
        let attempts = isBlockedByMachine ? failure?.attempts ?? 0 : 0
        failure = Failure(
            cause: cause, attempts: attempts + 1, pauseEnd: now + .seconds(1 << min(attempts, 8)),
            isLogAtLimit: isLogAtLimit)
    }

    /// Allows the next attempt. The fault remains until a snapshot succeeds.
    mutating func endPause() { failure?.pauseEnd = nil }

    /// Forgets the failure, because a snapshot has succeeded or the state machine was replaced.
    mutating func reset() { failure = nil }
}
