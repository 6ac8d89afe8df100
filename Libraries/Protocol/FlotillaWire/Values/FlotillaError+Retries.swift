/// Classifies errors for the client's retry loops.
extension FlotillaError {
    /// Whether the cluster is changing leaders or is temporarily overloaded.
    private var isPause: Bool { code == .notLeader || code == .noLeader || code == .transferring || code == .busy }

    /// Whether a command with this error was not applied and never will be, and may succeed elsewhere or later.
    package var isCertainlyNotApplied: Bool {
        isPause || code == .unknownServer || code == .overwritten || code == .shuttingDown
    }

    /// Whether an idempotent request may still succeed on another node before its deadline.
    package var isWorthRetrying: Bool { isPause || [.unknownServer, .unreachable, .outcomeUnknown].contains(code) }

    /// Whether the call failed because no member was available to respond. The same member may respond later.
    package var isOutage: Bool { isPause || [.unreachable, .outcomeUnknown, .timeout, .shuttingDown].contains(code) }

    /// Whether a loop without a deadline, such as a watch or an election, should keep retrying. Such a loop also
    /// retries errors that only an operator can resolve.
    package var isWorthWaiting: Bool {
        switch code {
        case .unknownCluster, .deleted, .shuttingDown, .invalidArgument, .malformed, .unsupported, .forbidden,
            .ambiguousName, .tooLarge, .compacted, .refused, .internalError:
            false
        default: true
        }
    }
}
