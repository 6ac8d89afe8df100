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
    ///     case .unknown: print(try await visits.value())       // look before you add again
    ///     }
    /// }
    /// ```
    public enum Fate: Hashable, Sendable, CaseIterable {
        /// The command was not applied and never will be, so you can safely send it again.
        case notApplied
        /// The command was applied once, and only its reply is missing. Don't send it again; read the state if you need
        /// to know more.
        case applied
        /// The command may have been applied, or may be applied later. Unless the command is idempotent, read the state
        /// before you send the command again.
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
