import NIOCore

/// An error of a node, of a cluster or of the client library.
///
/// The `code` says what went wrong and, for a command, whether it was applied. New codes may be added: treat an unknown
/// one as `internalError`.
public struct FlotillaError: Error, Equatable, CustomStringConvertible {
    /// What went wrong. For a command, the code also says whether it was applied, and whether it can be sent again:
    ///
    /// | applied? | codes | send again? |
    /// | --- | --- | --- |
    /// | no | `notLeader`, `noLeader`, `transferring`, `busy`, `unknownServer`, `overwritten`, `shuttingDown` | yes |
    /// | no | `timeout`, `unreachable`, `unknownCluster` | yes |
    /// | no | `tooLarge`, `malformed`, `deleted`, `forbidden`, `ambiguousName` | no, it would fail again |
    /// | no | `noRoom` | after data was deleted |
    /// | yes | `replyGone` | no |
    /// | unknown | `outcomeUnknown`, `halted`, `sessionExpired`, `internalError` | if applying it twice does no harm |
    ///
    /// "No" means never: the command won't be applied later either. `FlotillaClient` sends the commands of the first
    /// row again by itself until the deadline, so it throws these codes only when the time is up or the client was shut
    /// down. A query changes nothing, so it can always be sent again.
    public struct Code: Hashable, Sendable, CustomStringConvertible {
        /// The code on the wire.
        public let rawValue: UInt16
        /// The code with this number, known or not.
        public init(rawValue: UInt16) { self.rawValue = rawValue }

        /// The request makes no sense. Nothing was done, and sending it again does not help.
        public static let invalidArgument = Code(rawValue: 1)
        /// The node does not know this kind of request, for example because it runs an older release, or the cluster runs
        /// a version of its state machine without this command. Nothing was done.
        public static let unsupported = Code(rawValue: 2)
        /// A command, an answer or a frame is longer than a limit, which the message names. A command was not applied.
        public static let tooLarge = Code(rawValue: 3)
        /// The server is not the leader. The command or request was not carried out: send it to the leader.
        public static let notLeader = Code(rawValue: 4)
        /// No leader was known before the deadline. The command or request was not carried out: try again later.
        public static let noLeader = Code(rawValue: 5)
        /// The server is handing its leadership over. The command or request was not carried out: try again in a
        /// moment.
        public static let transferring = Code(rawValue: 6)
        /// The node has no room at the moment. The command or request was not carried out: try again after a pause.
        public static let busy = Code(rawValue: 7)
        /// The node does not host this server. The command or request was not carried out.
        public static let unknownServer = Code(rawValue: 8)
        /// The node does not host a member of this cluster. If the client throws it, no node that it can reach does.
        public static let unknownCluster = Code(rawValue: 9)
        /// Another cluster has this name.
        public static let clusterExists = Code(rawValue: 10)
        /// No majority of the members could be started. Those that were started are deleted again.
        public static let clusterNotFormed = Code(rawValue: 11)
        /// The leader that had appended the command was replaced, and another leader's entry is committed in its place.
        /// The command is never applied: send it again.
        public static let overwritten = Code(rawValue: 12)
        /// The command or request may be carried out or not, now or later. Only the caller can decide whether to send
        /// it again.
        public static let outcomeUnknown = Code(rawValue: 13)
        /// The deadline passed. A command was not applied. Another request may still be carried out: a cluster that was
        /// being started, for example, is kept if a majority of its members runs.
        public static let timeout = Code(rawValue: 14)
        /// The state machine of this server has failed and applies nothing more. A command that was in the log may
        /// still be applied once the machine works again: its outcome is unknown.
        public static let halted = Code(rawValue: 15)
        /// The server, or the target of a transfer, has no vote.
        public static let nonVoter = Code(rawValue: 16)
        /// The server is not a member of the cluster.
        public static let unknownMember = Code(rawValue: 17)
        /// The member did not catch up with the leader's log before the deadline.
        public static let notUpToDate = Code(rawValue: 18)
        /// No state machine of this name is registered at the node.
        public static let unknownMachine = Code(rawValue: 19)
        /// The node is stopping, or the client was shut down. The command or request was not carried out: send it to
        /// another node.
        public static let shuttingDown = Code(rawValue: 20)
        /// No node, or not the one that was needed, could be reached. The command or request was not carried out.
        public static let unreachable = Code(rawValue: 21)
        /// The other side refused: a connection that breaks a rule (version, identity, name), or a change that is not
        /// allowed now. The message names the reason.
        public static let refused = Code(rawValue: 22)
        /// Something can't be decoded: by the state machine a command or a query, which then changed nothing, or by the
        /// client an answer or a message. If the client can't decode the reply to a command, it throws `replyGone`.
        public static let malformed = Code(rawValue: 23)
        /// A fault that has no code of its own. The outcome of a command is unknown.
        public static let internalError = Code(rawValue: 24)
        /// The target of a transfer leads already.
        public static let alreadyLeader = Code(rawValue: 25)

        /// The cluster was deleted, or is being deleted. The command or request is never carried out.
        public static let deleted = Code(rawValue: 26)
        /// The members can't be changed at the moment: an earlier change is not committed yet, or the leader has just
        /// been elected or is handing over. Nothing was changed: try again later.
        public static let clusterChangeNotPermitted = Code(rawValue: 27)
        /// The cluster has this member already, perhaps with a storage that is lost. Remove that member first.
        public static let alreadyMember = Code(rawValue: 28)

        /// The cluster does not know the command's session (any more): the client was silent for longer than the
        /// session's lease. This copy of the command was not applied. Whether an earlier copy was is unknown.
        public static let sessionExpired = Code(rawValue: 29)
        /// The command was applied, once, but its reply is not available: it is lost, or the client can't decode it. Don't
        /// send the command again.
        public static let replyGone = Code(rawValue: 30)

        /// The server is running already.
        public static let alreadyStarted = Code(rawValue: 31)
        /// A server with this identity existed before. A new one needs a new identity.
        public static let notNew = Code(rawValue: 32)
        /// The node does not allow this to the owner of the client's certificate, or to whoever has none. Nothing was done.
        public static let forbidden = Code(rawValue: 33)
        /// Several clusters have this name, and the client was not told which one is meant. Nothing was done.
        public static let ambiguousName = Code(rawValue: 34)
        /// A tree no longer has the history that a read, a watch or a trigger needs. Nothing was done.
        public static let compacted = Code(rawValue: 35)
        /// A node has no memory or disk for more data. The message names it. Nothing was done: delete data, or give the node
        /// more room.
        public static let noRoom = Code(rawValue: 36)

        static let names: [String] = [
            "invalid_argument", "unsupported", "too_large", "not_leader", "no_leader", "transferring", "busy",
            "unknown_server", "unknown_cluster", "cluster_exists", "cluster_not_formed", "overwritten",
            "outcome_unknown", "timeout", "halted", "non_voter", "unknown_member", "not_up_to_date",
            "unknown_machine", "shutting_down", "unreachable", "refused", "malformed", "internal_error",
            "already_leader", "deleted", "cluster_change_not_permitted", "already_member", "session_expired",
            "reply_gone", "already_started", "not_new", "forbidden", "ambiguous_name", "compacted", "no_room",
        ]

        /// The code's name in lower case with underscores, or `error_` and its number.
        public var description: String {
            let position = Int(rawValue) - 1
            return Self.names.indices.contains(position) ? Self.names[position] : "error_\(rawValue)"
        }
    }

    /// One reference for all parts keeps a `Result` with this error nearly as small as its success. That matters where
    /// results come by the million.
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

    /// What went wrong, and whether a command was applied.
    public var code: Code { parts.code }
    /// What went wrong and where, for people.
    public var message: String { parts.message }
    /// The leader, as far as the sender of the error knows.
    public var leader: ServerID? { parts.leader }

    public init(_ code: Code, _ message: String, leader: ServerID? = nil) {
        parts = Parts(code: code, message: message, leader: leader)
    }

    /// Whether the call may still take effect, although a command with this code would not. It is not sent over the wire.
    package var leavesOutcomeOpen: Bool { parts.leavesOutcomeOpen }

    /// The `timeout` of a call that may still take effect.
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
        buffer.writeText(message, limit: Limits.errorMessageBytes)
        buffer.writeBool(leader != nil)
        if let leader { buffer.writeServerID(leader) }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        let code = Code(rawValue: try reader.integer())
        let message = try reader.string(limit: Limits.errorMessageBytes)
        self.init(code, message, leader: try reader.bool() ? try reader.serverID() : nil)
    }
}
