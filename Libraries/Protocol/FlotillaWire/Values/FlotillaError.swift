import NIOCore

/// An error reported by a node, a cluster or the client library.
///
/// The error's `code` identifies the failure and, for a command, tells whether the command was applied. Later releases
/// may add codes. Treat an unknown code as `internalError`.
public struct FlotillaError: Error, Equatable, CustomStringConvertible {
    /// The kind of failure that an error reports.
    ///
    /// For a command, the code also tells whether the command was applied, and whether you can send it again:
    ///
    /// | applied? | codes | send again? |
    /// | --- | --- | --- |
    /// | no | `notLeader`, `noLeader`, `transferring`, `busy`, `unknownServer`, `overwritten`, `shuttingDown` | yes |
    /// | no | `timeout`, `unreachable`, `unknownCluster` | yes |
    /// | no | `invalidArgument`, `tooLarge`, `malformed`, `deleted`, `forbidden`, `ambiguousName` | no, it would fail again |
    /// | no | `unsupported` | after an upgrade |
    /// | no | `noRoom` | after freeing memory or disk space |
    /// | yes | `replyGone` | no |
    /// | unknown | `outcomeUnknown`, `halted`, `sessionExpired`, `internalError` | only if applying it twice is harmless |
    ///
    /// A command that was not applied will not be applied later either. `FlotillaClient` automatically retries after
    /// the errors in the first row, and throws them only when the deadline has passed or the client was shut down. A
    /// query does not change the state, so retrying a query is always safe.
    public struct Code: Hashable, Sendable, CustomStringConvertible {
        /// The number that represents the code in the wire protocol.
        public let rawValue: UInt16
        /// Creates a code from its number, which may be unknown to this release.
        public init(rawValue: UInt16) { self.rawValue = rawValue }

        /// The request is invalid.
        ///
        /// The request had no effect, and would fail again if retried.
        public static let invalidArgument = Code(rawValue: 1)
        /// The node or the state machine does not support the request.
        ///
        /// For example, the node runs an older release, or the cluster runs a state machine version that lacks the
        /// command. The request had no effect.
        public static let unsupported = Code(rawValue: 2)
        /// A command, an answer or a frame exceeds a size limit.
        ///
        /// The error message states the limit. A command that fails with this code was not applied.
        public static let tooLarge = Code(rawValue: 3)
        /// The member that received the request is not the leader.
        ///
        /// The request had no effect. Send the request to the leader.
        public static let notLeader = Code(rawValue: 4)
        /// No leader was found before the deadline.
        ///
        /// The request had no effect. Retry later.
        public static let noLeader = Code(rawValue: 5)
        /// The leader is transferring leadership to another member.
        ///
        /// The request had no effect. Retry after a short delay.
        public static let transferring = Code(rawValue: 6)
        /// The node is temporarily out of capacity.
        ///
        /// The request had no effect. Retry after a delay.
        public static let busy = Code(rawValue: 7)
        /// The node does not host the member to which the request was addressed.
        ///
        /// The request had no effect.
        public static let unknownServer = Code(rawValue: 8)
        /// The node hosts no member of the cluster.
        ///
        /// When the client throws this error, none of the nodes that the client can reach hosts a member.
        public static let unknownCluster = Code(rawValue: 9)
        /// Another cluster already has the requested name.
        public static let clusterExists = Code(rawValue: 10)
        /// A cluster could not be created, because a majority of its members did not start or its name could not be
        /// checked.
        ///
        /// The node deletes the members that did start. Members that are unreachable or have already voted may remain.
        public static let clusterNotFormed = Code(rawValue: 11)
        /// Leadership changed, and another leader's entry was committed at the command's log index.
        ///
        /// The command will never be applied, so you can send it again.
        public static let overwritten = Code(rawValue: 12)
        /// The request may have taken effect, may take effect later, or may never take effect.
        ///
        /// Only the application can decide whether a retry is safe.
        public static let outcomeUnknown = Code(rawValue: 13)
        /// The deadline passed.
        ///
        /// A command that fails with this code was not applied. An administrative request may still take effect. For
        /// example, a deletion may still be committed, and a cluster that was being created is kept if a majority of
        /// its members is running.
        public static let timeout = Code(rawValue: 14)
        /// The member no longer applies commands, because its state machine has failed or the member is in the `lost`
        /// state.
        ///
        /// The outcome of a command is unknown. A command that is already in the Raft log may still be applied once the
        /// state machine works again.
        public static let halted = Code(rawValue: 15)
        /// The target of a leadership transfer is not a voter.
        public static let nonVoter = Code(rawValue: 16)
        /// The member named in the request does not belong to the cluster.
        public static let unknownMember = Code(rawValue: 17)
        /// A member did not catch up with the leader's log, or a node did not become ready, before the deadline.
        ///
        /// A leadership transfer also fails with this code if the target is down or does not take over in time.
        public static let notUpToDate = Code(rawValue: 18)
        /// No state machine with the requested name is registered on the node.
        public static let unknownMachine = Code(rawValue: 19)
        /// The node is stopping, or the client was shut down.
        ///
        /// The request had no effect. If the node is stopping, send the request to another node.
        public static let shuttingDown = Code(rawValue: 20)
        /// No node could be reached, or a node that the request requires could not be reached.
        ///
        /// The request had no effect.
        public static let unreachable = Code(rawValue: 21)
        /// A connection or a request was rejected for the reason given in the error message.
        ///
        /// For example, a connection has an unacceptable protocol version, node ID or name, a change is not currently
        /// allowed, or the state machine threw an error while answering a query.
        public static let refused = Code(rawValue: 22)
        /// The state machine cannot decode a command or query, or the client cannot decode an answer or message.
        ///
        /// A command that fails with this code did not change the state. If the client cannot decode the reply to a
        /// command, the client throws ``replyGone`` instead.
        public static let malformed = Code(rawValue: 23)
        /// A failure that has no more specific code.
        ///
        /// The outcome of a command is unknown.
        public static let internalError = Code(rawValue: 24)
        /// The target of a leadership transfer is already the leader.
        public static let alreadyLeader = Code(rawValue: 25)

        /// The cluster was deleted, or is being deleted.
        ///
        /// The request will never take effect.
        public static let deleted = Code(rawValue: 26)
        /// The cluster's membership cannot be changed at the moment.
        ///
        /// An earlier change or move is still in progress, the leader is newly elected or is transferring leadership,
        /// or the change would leave no majority of voters up. The membership is unchanged, and you can retry later. If
        /// the error message says that the target node lacks the cluster's format level, finish that node's upgrade
        /// first.
        public static let clusterChangeNotPermitted = Code(rawValue: 27)
        /// The cluster already has a member with this name.
        ///
        /// The existing member may have lost its data. To replace the member, remove it first.
        public static let alreadyMember = Code(rawValue: 28)

        /// The command's session is unknown to the cluster, or expired because the client did not renew its lease in
        /// time.
        ///
        /// This attempt was not applied, but an earlier attempt to send the same command may have been applied.
        public static let sessionExpired = Code(rawValue: 29)
        /// The command was applied exactly once, but its reply is unavailable.
        ///
        /// The reply is no longer stored, is too large, or cannot be decoded by the client. Do not send the command
        /// again.
        public static let replyGone = Code(rawValue: 30)

        /// The member is already running.
        public static let alreadyStarted = Code(rawValue: 31)
        /// The member ID has been used before. A new member requires a new ID.
        public static let notNew = Code(rawValue: 32)
        /// The client lacks the permission for the request.
        ///
        /// The permissions depend on the client's certificate, or on the node's rules for clients without a
        /// certificate. The request had no effect.
        public static let forbidden = Code(rawValue: 33)
        /// Several clusters have the requested name, and the client has no cluster ID to choose between them.
        ///
        /// The request had no effect.
        public static let ambiguousName = Code(rawValue: 34)
        /// A tree has compacted the history that a read, a watch or a trigger needs.
        ///
        /// The request had no effect.
        public static let compacted = Code(rawValue: 35)
        /// A node lacks the memory or disk space for more data.
        ///
        /// The request had no effect. Delete data, or add memory or disk space to the node named in the error message.
        public static let noRoom = Code(rawValue: 36)

        static let names: [String] = [
            "invalid_argument", "unsupported", "too_large", "not_leader", "no_leader", "transferring", "busy",
            "unknown_server", "unknown_cluster", "cluster_exists", "cluster_not_formed", "overwritten",
            "outcome_unknown", "timeout", "halted", "non_voter", "unknown_member", "not_up_to_date",
            "unknown_machine", "shutting_down", "unreachable", "refused", "malformed", "internal_error",
            "already_leader", "deleted", "cluster_change_not_permitted", "already_member", "session_expired",
            "reply_gone", "already_started", "not_new", "forbidden", "ambiguous_name", "compacted", "no_room",
        ]

        /// The code's name in snake case, such as `not_leader`, or `error_` followed by the number of an unknown code.
        public var description: String {
            let position = Int(rawValue) - 1
            return Self.names.indices.contains(position) ? Self.names[position] : "error_\(rawValue)"
        }
    }

    /// Stores all fields behind one reference, so that a `Result` with this error is hardly larger than its success
    /// value. The size matters on paths that handle millions of results.
    private final class Parts: Sendable {
        let code: Code
        let message: String
        let leader: ServerID?
        let leavesOutcomeOpen: Bool

        init(code: Code, message: String, leader: ServerID?, leavesOutcomeOpen: Bool = false) {
            self.leavesOutcomeOpen = leavesOutcomeOpen
            self.code = code
            self.message = message
            self.leader = leader
        }
    }

    private let parts: Parts

    /// The kind of failure, which also tells whether a command was applied.
    public var code: Code { parts.code }
    /// A human-readable explanation of what failed and where.
    public var message: String { parts.message }
    /// The cluster's leader as known to the sender of the error, or `nil` if the sender reported no leader.
    public var leader: ServerID? { parts.leader }

    /// Creates an error with a code, a human-readable message and, optionally, the cluster's current leader.
    public init(_ code: Code, _ message: String, leader: ServerID? = nil) {
        parts = Parts(code: code, message: message, leader: leader)
    }

    /// Whether the call may still take effect, even though the code would mean "not applied" for a command. The flag is
    /// not sent over the wire.
    package var leavesOutcomeOpen: Bool { parts.leavesOutcomeOpen }

    /// Creates a `timeout` error for a call that may still take effect.
    package init(timeoutWithOpenOutcome message: String) {
        parts = Parts(code: .timeout, message: message, leader: nil, leavesOutcomeOpen: true)
    }

    public static func == (left: FlotillaError, right: FlotillaError) -> Bool {
        left.code == right.code && left.message == right.message && left.leader == right.leader
    }

    public var description: String { "\(code): \(message)" }
}

extension FlotillaError: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeLittle(code.rawValue)
        buffer.writeTruncatedText(message, limit: Limits.errorMessageBytes)
        buffer.writeBool(leader != nil)
        if let leader { buffer.writeServerID(leader) }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        let code = Code(rawValue: try reader.integer())
        let message = try reader.string(limit: Limits.errorMessageBytes)
        self.init(code, message, leader: try reader.bool() ? try reader.serverID() : nil)
    }
}
