/// Which errors are worth another attempt.
extension FlotillaError {
    /// Whether the cluster is between leaders, or has too much to do.
    private var isPause: Bool { code == .notLeader || code == .noLeader || code == .transferring || code == .busy }

    /// Whether a command with this error was not applied and never will be, and may succeed elsewhere or later.
    package var isCertainlyNotApplied: Bool {
        isPause || code == .unknownServer || code == .overwritten || code == .shuttingDown
    }

    /// Whether a request that can be repeated without harm may succeed at another node, within its deadline.
    package var isWorthRetrying: Bool { isPause || [.unknownServer, .unreachable, .outcomeUnknown].contains(code) }

    /// Whether nobody has answered a call. The same server may do so later.
    package var isOutage: Bool { isPause || [.unreachable, .outcomeUnknown, .timeout, .shuttingDown].contains(code) }

    /// Whether a loop without a deadline goes on, such as a watch or an election. It waits for an operator too.
    package var isWorthWaiting: Bool {
        switch code {
        case .unknownCluster, .deleted, .shuttingDown, .invalidArgument, .malformed, .unsupported, .forbidden,
            .ambiguousName, .tooLarge, .compacted, .refused, .internalError:
            false
        default: true
        }
    }
}
