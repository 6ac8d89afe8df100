import FlotillaMachine
import FlotillaWire
import NIOCore

/// The reply to a command.
public struct CommandResult<Reply: Sendable>: Sendable {
    /// The reply of the state machine.
    public var reply: Reply
    /// The index of the command in the log.
    public var index: LogIndex
    /// The term of the leader that answered.
    public var term: Term
    /// The leader that answered.
    public var server: ServerUID
    /// The name of that leader, if the client knows it.
    public var leader: ServerID?
}

extension CommandResult: Equatable where Reply: Equatable {}

/// A cluster of a known type of state machine: for commands, queries and changes of its members.
///
/// Make one with `FlotillaClient.cluster(_:of:)`. It is a light value without a connection of its own.
public struct ClusterClient<Machine: StateMachine>: Sendable {
    /// The client whose connections it uses.
    public let client: FlotillaClient
    public let name: ClusterName
    var route: Int
    /// The name of the state machine that the cluster must have; `nil` if the caller answers for that.
    @usableFromInline let machine: String?
    /// The identity that the cluster must have, after `pinned()`.
    package internal(set) var identity: ClusterID?
    /// Called when a command or a query begins and ends.
    package var observer: (any OperationObserver)?

    /// Opens the client's session with the cluster, as the first command does otherwise. Does nothing if there is one,
    /// or with `ClientConfiguration.exactlyOnce` unset.
    ///
    /// - Parameter timeout: the limit for the whole call; `nil` for `ClientConfiguration.timeout`.
    /// - Throws: `FlotillaError` with `busy` if the cluster has its maximum of sessions until the deadline; otherwise
    ///   as `process`.
    public func openSession(timeout: Duration? = nil) async throws(FlotillaError) {
        let deadline = client.deadline(timeout)
        let name = name
        try await client.onLoop { core, complete in
            core.waitForSession(of: name, deadline: deadline, complete: complete)
        }
    }

    /// Has the cluster apply a command, and returns the reply.
    ///
    /// The client finds the leader. It sends the command again when a connection or a leader fails; the command still
    /// takes effect only once (Ongaro 2014, section 6.3). With `ClientConfiguration.exactlyOnce` unset it is not sent
    /// again once it may have been applied. If too many commands are in flight (`ClientConfiguration.openCommands`),
    /// the call waits for its turn.
    ///
    /// - Parameter timeout: the limit for the whole call; `nil` for `ClientConfiguration.timeout`.
    /// - Throws: `FlotillaError`, whose code says whether the command was applied:
    ///   - Not applied: `noLeader`, `unreachable`, `busy` or `timeout` at the deadline; `unknownCluster`, `deleted`,
    ///     `tooLarge`, `shuttingDown`; `malformed`, if the state machine can't decode the command.
    ///   - Applied: `replyGone`, if the reply is lost, or this client can't decode it. A cluster keeps 64 KiB of replies
    ///     for each session.
    ///   - Unknown: `outcomeUnknown`, if no answer came before the deadline or before the session ended; its `leader`
    ///     is the server that was asked. `halted`, if the state machine has failed.
    ///
    ///   `CancellationError` if the task is cancelled before the command was sent; after that, `outcomeUnknown`.
    @discardableResult
    public func process(
        _ command: Machine.Command, timeout: Duration? = nil
    ) async throws -> CommandResult<Machine.Reply> {
        try await process(item: item { command.encode(into: &$0) }, timeout: timeout)
    }

    /// A command as the client queues it.
    package func item(of encode: (inout ByteBuffer) -> Void) -> ByteBuffer {
        var item = ByteBufferAllocator().buffer(capacity: 512)
        CommandItem.append(hasSession: client.configuration.exactlyOnce, into: &item) { encode(&$0) }
        return item
    }

    @inline(__always)
    package func process(item: ByteBuffer, timeout: Duration?) async throws -> CommandResult<Machine.Reply> {
        let raw = try await submit(item, .command, timeout)
        return CommandResult(
            reply: try decodeReply(raw.reply, as: Machine.Reply.self, what: "the command was applied, but its reply"),
            index: raw.index, term: raw.term, server: raw.server, leader: raw.leader)
    }

    /// Sends a query to the state machine, and returns the answer. The client repeats it until the deadline, since a
    /// query changes nothing.
    ///
    /// - Parameters:
    ///   - consistency: how fresh the answer must be; linearizable by default.
    ///   - timeout: the limit for the whole call; `nil` for `ClientConfiguration.timeout`.
    /// - Throws: `FlotillaError`; `CancellationError` if the task is cancelled.
    public func query(
        _ query: Machine.Query, consistency: QueryConsistency = .consistent, timeout: Duration? = nil
    ) async throws -> Machine.Answer {
        try await ask(query, consistency: consistency, timeout: timeout).answer
    }

    /// Sends a query to the member on a node, and returns the answer. It is as fresh as that member's state.
    ///
    /// - Throws: as `ask(_:on:after:timeout:)`.
    public func query(
        _ query: Machine.Query, on node: NodeName, timeout: Duration? = nil
    ) async throws -> Machine.Answer {
        try await ask(query, on: node, timeout: timeout).answer
    }

    func submit(_ item: ByteBuffer, _ kind: OperationKind, _ timeout: Duration?) async throws -> RawResult {
        try Task.checkCancellation()
        let observed = observer?.begin(isQuery: kind.isQuery, on: name)
        let ticket = client.submissions.nextNumber()
        let deadline = client.deadline(timeout)
        let result = await withTaskCancellationHandler {
            await withUnsafeContinuation { (continuation: UnsafeContinuation<Result<RawResult, any Error>, Never>) in
                submit(item, kind, ticket: ticket, deadline: deadline) { continuation.resume(returning: $0) }
                // `onCancel` may have run before the operation could be found.
                if Task.isCancelled { client.cancel(ticket) }
            }
        } onCancel: {
            client.cancel(ticket)
        }
        if let observed { observed.end(result.failure) }
        return try result.get()
    }

    func submit(
        _ item: ByteBuffer, _ kind: OperationKind, ticket: UInt64, deadline: NIODeadline,
        _ complete: @escaping Caller.Complete
    ) {
        let waiter = SubmissionQueue.Waiter(
            route: route, kind: kind, item: item, sink: .caller(Caller(complete)), correlation: ticket,
            deadline: deadline)
        let admission = client.submissions.submitOrWait(waiter)
        if case .accepted(let wake) = admission {
            if wake { client.wake() }
        } else {
            complete(.failure(admission.refusal))
        }
    }
}

extension Result {
    /// The error, if it is one.
    fileprivate var failure: Failure? {
        if case .failure(let error) = self { error } else { nil }
    }
}

/// Decodes a reply or an answer. `what` names it in the error.
@inlinable
func decode<Value: WireCodable>(
    _ bytes: ByteBuffer, as type: Value.Type, what: StaticString
) throws(FlotillaError) -> Value {
    var reader = WireReader(bytes)
    do { return try Value(from: &reader) } catch {
        throw FlotillaError(.malformed, "\(what) can't be read as \(type): \(error)")
    }
}

/// Decodes the reply to a command. The command was applied, so the error is `replyGone`: `malformed` would say that it
/// changed nothing.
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

extension FlotillaClient {
    /// Ends the operation of a cancelled task.
    package func cancel(_ ticket: UInt64) {
        eventLoop.execute { [core] in core.value.cancel(ticket) }
    }
}
