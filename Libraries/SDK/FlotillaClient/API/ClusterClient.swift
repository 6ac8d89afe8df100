import FlotillaMachine
import FlotillaWire
import NIOCore

/// The reply to an applied command, with the command's position in the Raft log.
public struct CommandResult<Reply: Sendable>: Sendable {
    /// The value that the state machine returned.
    public var reply: Reply
    /// The index of the command in the Raft log.
    public var index: LogIndex
    /// The Raft term of the leader that replied.
    public var term: Term
    /// The ID of the member that confirmed the command.
    ///
    /// This member is the leader, unless `process(_:replyFrom:timeout:)` waited for another member.
    public var server: ServerUID
    /// The name of the leader that replied, or `nil` if the client does not know the name.
    public var leader: ServerID?

    @inlinable
    init(reply: Reply, index: LogIndex, term: Term, server: ServerUID, leader: ServerID?) {
        self.reply = reply
        self.index = index
        self.term = term
        self.server = server
        self.leader = leader
    }
}

extension CommandResult: Equatable where Reply: Equatable {}

/// A handle for sending commands and queries to one cluster, and for changing the cluster's membership.
///
/// Get a handle from `FlotillaClient.create`, which starts the cluster if necessary, or from
/// `FlotillaClient.cluster(_:of:)`:
///
/// ```swift
/// let visits = try await client.create("visits", of: Counter.self)
/// try await visits.process(Counter.Command(amount: 1))
/// let total = try await visits.query(Nothing())
/// ```
///
/// A handle uses the connections of its ``client``. It is cheap to copy, is safe to share between tasks, and needs no
/// cleanup. A `timeout` of `nil` selects ``ClientConfiguration/timeout``.
public struct ClusterClient<Machine: StateMachine>: Sendable {
    /// The client whose connections and sessions this handle uses.
    public let client: FlotillaClient
    /// The name of the cluster.
    public let name: ClusterName
    @usableFromInline var route: Int
    /// The name of the state machine that the cluster must run, or `nil` to skip the check.
    @usableFromInline let machine: String?
    /// The ID that the cluster must have. Set by `pinned()`.
    package internal(set) var identity: ClusterID?
    /// Called when a command or a query begins and ends.
    @usableFromInline package var observer: (any OperationObserver)?

    /// Opens the client's session with the cluster in advance.
    ///
    /// Calling this method is optional, because the first command opens a session automatically. The method does
    /// nothing if a session is already open, or if ``ClientConfiguration/exactlyOnce`` is `false`.
    ///
    /// - Parameter timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Throws: `FlotillaError` with the code `busy` if the cluster is still at its session limit at the deadline.
    ///   Other codes have the same meaning as for `process(_:timeout:)`.
    public func openSession(timeout: Duration? = nil) async throws(FlotillaError) {
        let deadline = client.deadline(timeout)
        let name = name
        try await client.onLoop { core, complete in
            core.waitForSession(of: name, deadline: deadline, complete: complete)
        }
    }

    /// Applies a command to the cluster's state machine and returns the reply.
    ///
    /// The client finds the leader, and resends the command if a connection or the leader fails. The client's session
    /// ensures that the command takes effect only once (Ongaro 2014, section 6.3). If
    /// ``ClientConfiguration/exactlyOnce`` is `false`, the client does not resend a command that may have been applied.
    ///
    /// The call waits while the client is at its limit of ``ClientConfiguration/openCommands``.
    ///
    /// Cancelling the task throws `CancellationError` if the command has not been sent yet, and `outcomeUnknown`
    /// otherwise.
    ///
    /// - Parameters:
    ///   - command: The command to apply.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Returns: The state machine's reply and the command's position in the Raft log.
    /// - Throws: `FlotillaError`, whose `fate` tells you whether the command was applied:
    ///   - **Not applied.** The code is `noLeader`, `unreachable`, `busy` or `timeout` if the deadline passed, and
    ///     `malformed` if the state machine cannot decode the command. Other codes include `unknownCluster`, `deleted`,
    ///     `tooLarge` and `shuttingDown`.
    ///   - **Applied.** The code is `replyGone` if the reply is no longer available or the client cannot decode the
    ///     reply. A cluster keeps 64 KiB of replies for each session.
    ///   - **Unknown.** The code is `outcomeUnknown` if no reply arrived before the deadline or before the session
    ///     expired. The error's `leader` is the member to which the command was sent. The code is `halted` if the state
    ///     machine has failed.
    @discardableResult @inlinable
    public func process(
        _ command: Machine.Command, timeout: Duration? = nil
    ) async throws -> CommandResult<Machine.Reply> {
        try await process(item: item { command.encode(into: &$0) }, timeout: timeout)
    }

    /// Encodes a command in the format of the client's submission queue.
    @inlinable @inline(never)
    package func item(of encode: (inout ByteBuffer) -> Void) -> ByteBuffer {
        var item = ByteBufferAllocator().buffer(capacity: 512)
        CommandItem.append(hasSession: client.configuration.exactlyOnce, into: &item) { encode(&$0) }
        return item
    }

    @inlinable @inline(__always)
    package func process(item: consuming ByteBuffer, timeout: Duration?) async throws -> CommandResult<Machine.Reply> {
        try Self.commandResult(of: try await submit(consume item, .command, timeout))
    }

    @inlinable @inline(never)
    static func commandResult(of raw: consuming RawResult) throws -> CommandResult<Machine.Reply> {
        CommandResult(
            reply: try decodeReply(raw.reply, as: Machine.Reply.self, what: "the command was applied, but its reply"),
            index: raw.index, term: raw.term, server: raw.server, leader: raw.leader)
    }

    /// Runs a read-only query on the cluster's state machine and returns the result.
    ///
    /// Because a query changes nothing, the client retries after temporary failures until the deadline.
    ///
    /// - Parameters:
    ///   - query: The query to run.
    ///   - consistency: How current the result must be. The default is linearizable.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Throws: `FlotillaError` if the query fails or times out, or `CancellationError` if the task is cancelled.
    @inlinable
    public func query(
        _ query: Machine.Query, consistency: QueryConsistency = .consistent, timeout: Duration? = nil
    ) async throws -> Machine.Answer {
        let raw = try await submit(item(after: nil) { query.encode(into: &$0) }, OperationKind(consistency), timeout)
        return try Self.answer(in: raw.reply)
    }

    @inlinable @inline(never)
    static func answer(in bytes: ByteBuffer) throws -> Machine.Answer {
        try decode(bytes, as: Machine.Answer.self, what: "the result")
    }

    /// Runs a local query on the member on the given node and returns the result.
    ///
    /// The result is stale if that member lags behind the leader.
    ///
    /// - Throws: The same errors as `ask(_:on:after:timeout:)`.
    public func query(
        _ query: Machine.Query, on node: NodeName, timeout: Duration? = nil
    ) async throws -> Machine.Answer {
        try await ask(query, on: node, timeout: timeout).answer
    }

    @inlinable @inline(__always)
    func submit(_ item: consuming ByteBuffer, _ kind: OperationKind, _ timeout: Duration?) async throws -> RawResult {
        guard hasObserver else { return try await client.submit(consume item, kind, route: route, timeout) }
        return try await submitObserved(consume item, kind, timeout)
    }

    @inlinable @inline(never)
    var hasObserver: Bool { observer != nil }

    /// Submits an encoded operation, waits for its result, and reports the operation to the observer.
    @usableFromInline
    func submitObserved(
        _ item: consuming ByteBuffer, _ kind: OperationKind, _ timeout: Duration?
    ) async throws -> RawResult {
        try Task.checkCancellation()
        let observed = observer?.begin(isQuery: kind.isQuery, on: name)
        do {
            let result = try await client.submit(item, kind, route: route, timeout)
            observed?.end(nil)
            return result
        } catch {
            observed?.end(error)
            throw error
        }
    }
}

/// Decodes a command's reply or a query's result. `what` describes the value in the error message.
@inlinable
func decode<Value: WireCodable>(
    _ bytes: ByteBuffer, as type: Value.Type, what: StaticString
) throws(FlotillaError) -> Value {
    var reader = WireReader(bytes)
    do { return try Value(from: &reader) } catch {
        throw FlotillaError(.malformed, "\(what) can't be read as \(type): \(error)")
    }
}

/// Decodes the reply to an applied command. Throws `replyGone` on failure, because `malformed` would tell the caller
/// that the command was not applied.
@inlinable
func decodeReply<Reply: WireCodable>(
    _ bytes: ByteBuffer, as type: Reply.Type, what: StaticString
) throws(FlotillaError) -> Reply {
    do throws(FlotillaError) { return try decode(bytes, as: type, what: what) } catch {
        throw FlotillaError(.replyGone, error.message)
    }
}

extension SubmissionQueue.Admission {
    /// The error for a submission that was not accepted.
    var refusal: FlotillaError {
        switch self {
        case .accepted, .full: FlotillaError(.busy, "too many commands in flight")
        case .tooLarge: FlotillaError(.tooLarge, "a command or a query has more than \(Limits.commandBytesMax) bytes")
        case .shutDown: FlotillaError(.shuttingDown, "the client was shut down")
        }
    }
}
