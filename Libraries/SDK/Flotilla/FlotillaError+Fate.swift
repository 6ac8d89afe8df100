import FlotillaWire
import Foundation

extension FlotillaError {
    /// What has become of a command that failed, and so what its caller does.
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
        /// The command was not applied and never will be. Send it again if the reason passes, such as `noLeader`, `timeout`
        /// or `busy`; otherwise correct what the message names, as for `invalidArgument`.
        case notApplied
        /// The command was applied once, and only its reply is missing. Don't send it again; read the state if you need
        /// to know more.
        case applied
        /// Nobody can tell: the command may have been applied, or may still be. Read the state before you send it again,
        /// or send it again if applying it twice does no harm.
        case unknown
    }

    /// What has become of the command that failed with this error.
    ///
    /// A query changes nothing, so it can be sent again whatever this says. It is `unknown` for a deletion that may still
    /// happen. For calls with several steps, such as `setMembers`, it is only about the last step.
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
        // A code of a later release.
        default: return .unknown
        }
    }
}

extension FlotillaError: LocalizedError {
    /// Code and message, as in `description`.
    public var errorDescription: String? { description }
}

extension NameError: LocalizedError {
    /// The same as `description`.
    public var errorDescription: String? { description }
}
