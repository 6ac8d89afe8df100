import FlotillaWire
import Foundation

extension FlotillaError {
    /// Whether a failed command was applied.
    ///
    /// ```swift
    /// do { try await visits.add(1) } catch let error as FlotillaError {
    ///     switch error.fate {
    ///     case .notApplied: throw error                        // nothing has changed: the user may try again
    ///     case .applied: break                                 // the visit is counted
    ///     case .unknown: print("the visit may be counted")     // adding again could count the visit twice
    ///     }
    /// }
    /// ```
    public enum Fate: Hashable, Sendable, CaseIterable {
        /// The command was not applied and never will be, so you can safely send it again.
        case notApplied
        /// The command was applied once, and only its reply is missing. Don't send it again; read the state if you need
        /// to know more.
        case applied
        /// The command may have been applied, or may be applied later. A read cannot rule out that the command will be
        /// applied later. Send the command again only if it is idempotent, is conditional, or has a request ID that the
        /// state machine records.
        case unknown
    }

    /// Whether the command that failed with this error was applied.
    ///
    /// You can repeat a query regardless of this value. If a call consists of several requests, as `setMembers` does,
    /// the value describes only the last request.
    public var fate: Fate {
        if leavesOutcomeOpen { return .unknown }
        switch code {
        case .replyGone: return .applied
        case .invalidArgument, .unsupported, .tooLarge, .notLeader, .noLeader, .transferring, .busy, .unknownServer,
            .unknownCluster, .clusterExists, .clusterNotFormed, .overwritten, .timeout, .nonVoter, .unknownMember,
            .notUpToDate, .unknownMachine, .shuttingDown, .unreachable, .refused, .malformed, .alreadyLeader, .deleted,
            .clusterChangeNotPermitted, .alreadyMember, .alreadyStarted, .notNew, .forbidden, .ambiguousName,
            .compacted, .noRoom:
            return .notApplied
        case .outcomeUnknown, .halted, .internalError, .sessionExpired: return .unknown
        // The code comes from a later release, so this client cannot tell whether the command was applied.
        default: return .unknown
        }
    }
}

extension FlotillaError: LocalizedError {
    /// The error's code and message, as in `description`.
    public var errorDescription: String? { description }
}

extension NameError: LocalizedError {
    /// The same as `description`.
    public var errorDescription: String? { description }
}
