import FlotillaMachine
import FlotillaWire
import NIOCore

/// A batch of results for the commands and queries that were submitted to a pipeline.
public struct NotificationBatch<Machine: StateMachine>: Sendable {
    /// The reply and the log index of an applied command.
    public struct Applied: Sendable {
        /// The value that the state machine returned.
        public var reply: Machine.Reply
        /// The index of the command in the Raft log.
        public var index: LogIndex

        @inlinable
        init(reply: Machine.Reply, index: LogIndex) {
            self.reply = reply
            self.index = index
        }
    }

    /// The result of one command.
    public struct CommandNotification: Sendable {
        /// The correlation number that you passed to `submit` with the command.
        public var correlation: UInt64
        /// The command's reply or error. The error's `fate` tells you whether the command was applied.
        public var result: Result<Applied, FlotillaError>
    }

    /// The result of one query.
    public struct QueryNotification: Sendable {
        /// The correlation number that you passed to `submit` with the query.
        public var correlation: UInt64
        /// The value that the state machine returned, or the error if the query failed.
        public var result: Result<Machine.Answer, FlotillaError>
    }

    /// The results of commands. Commands that were sent over the same connection appear in the order in which they were
    /// applied.
    public var commands: [CommandNotification] = []
    /// The results of queries.
    public var queries: [QueryNotification] = []

    @inlinable
    init(_ raw: RawNotifications) {
        commands.reserveCapacity(raw.items.count - raw.answerCount)
        queries.reserveCapacity(raw.answerCount)
        for item in raw.items {
            if item.isAnswer {
                queries.append(QueryNotification(item, of: raw))
            } else {
                commands.append(CommandNotification(item, of: raw))
            }
        }
    }
}

extension NotificationBatch.CommandNotification {
    @inlinable
    init(_ item: RawNotifications.Item, of raw: RawNotifications) {
        correlation = item.correlation
        do throws(FlotillaError) {
            let reply = try raw.read(
                item, as: Machine.Reply.self, what: "the command was applied, but its reply")
            result = .success(NotificationBatch.Applied(reply: reply, index: item.index))
        } catch {
            // An undecodable reply still proves that the command was applied. `malformed` would imply the opposite.
            result = .failure(item.body == nil ? error : FlotillaError(.replyGone, error.message))
        }
    }
}

extension NotificationBatch.QueryNotification {
    @inlinable
    init(_ item: RawNotifications.Item, of raw: RawNotifications) {
        correlation = item.correlation
        do throws(FlotillaError) {
            result = .success(try raw.read(item, as: Machine.Answer.self, what: "the result"))
        } catch {
            result = .failure(error)
        }
    }
}

/// Sends many commands and queries to a cluster without waiting for each result.
///
/// A pipeline gives the highest throughput. Submit each operation with a *correlation number* of your choice. The
/// pipeline passes the results to your handler in batches, each result with its number:
///
/// ```swift
/// let pipeline = visits.pipeline { batch in
///     for command in batch.commands {
///         print(command.correlation, command.result)
///     }
/// }
/// for number in UInt64(1)...100 {
///     try pipeline.submit(Counter.Command(amount: 1), correlation: number)
/// }
/// ```
///
/// The handler receives exactly one result for each accepted operation that has a correlation number, even if you
/// release the pipeline first.
///
/// Submitting never suspends, and is safe on any thread. Submitting from the handler avoids a thread switch. At the
/// client's limit of operations in flight, the pipeline rejects submissions. Use ``AsyncPipeline`` to wait instead.
///
/// The pipeline sends commands in the order of submission. However, a command that the client resends after a rejection
/// or a lost response may be applied after later commands.
public final class Pipeline<Machine: StateMachine>: Sendable {
    private let client: FlotillaClient
    private let route: Int
    private let number: Int
    private let timeout: TimeAmount
    /// Whether commands belong to a session (`ClientConfiguration.exactlyOnce`).
    @usableFromInline let hasSession: Bool

    @usableFromInline
    init(
        _ client: FlotillaClient, _ cluster: ClusterName, machine: String?, timeout: Duration?,
        deliver: @escaping @Sendable (RawNotifications) -> Void
    ) {
        self.client = client
        hasSession = client.configuration.exactlyOnce
        self.timeout = (timeout ?? client.configuration.timeout).timeAmount
        number = Int(truncatingIfNeeded: client.submissions.nextNumber())
        // Spread the pipelines over the client's connections. Each pipeline uses one connection, which preserves the
        // order of its commands.
        let lane = number % client.configuration.connectionsPerNode
        route = client.submissions.route(RouteKey(cluster: cluster, lane: lane, machine: machine))
        client.submissions.register(pipeline: number, deliver: deliver)
    }

    @inlinable
    convenience init(
        _ cluster: ClusterClient<Machine>, timeout: Duration?,
        onNotifications: @escaping @Sendable (NotificationBatch<Machine>) -> Void
    ) {
        self.init(cluster.client, cluster.name, machine: cluster.machine, timeout: timeout) {
            onNotifications(NotificationBatch($0))
        }
    }

    deinit {
        client.eventLoop.execute { [core = client.core, number] in core.value.forget(pipeline: number) }
    }

    /// Submits a command, whose result is later passed to the pipeline's handler.
    ///
    /// - Parameters:
    ///   - command: The command to apply.
    ///   - correlation: A number of your choice that identifies the command's result.
    ///   - priority: With `low`, the leader appends the command when normal commands leave spare capacity. Low-priority
    ///     commands stay in order relative to each other.
    /// - Throws: `FlotillaError` if the command was not submitted:
    ///   - `busy` if the client has reached ``ClientConfiguration/openCommands`` or
    ///     ``ClientConfiguration/openCommandBytes``.
    ///   - `tooLarge` if the encoded command exceeds 16 MiB.
    ///   - `shuttingDown` if the client has been shut down.
    @inlinable
    public func submit(
        _ command: Machine.Command, correlation: UInt64, priority: CommandPriority = .normal
    ) throws(FlotillaError) {
        try submit(OperationKind(priority), correlation) { buffer in
            CommandItem.append(hasSession: hasSession, into: &buffer) { command.encode(into: &$0) }
        }
    }

    /// Submits a command and discards its result.
    ///
    /// The handler is not called, even if the command fails. ``ClientCounters/unnotifiedFailures`` counts such
    /// failures.
    ///
    /// - Throws: The same errors as `submit(_:correlation:priority:)`.
    public func submit(_ command: Machine.Command, priority: CommandPriority = .normal) throws(FlotillaError) {
        try submit(OperationKind(priority), to: .nobody, 0) { buffer in
            CommandItem.append(hasSession: hasSession, into: &buffer) { command.encode(into: &$0) }
        }
    }

    /// Submits commands in order, until the client reaches its limit of operations in flight.
    ///
    /// - Returns: The number of commands accepted from the start of the collection, which can be zero. Submit the
    ///   remaining commands after results have arrived.
    /// - Throws: `FlotillaError` with the code `tooLarge` or `shuttingDown` if the first command is rejected for that
    ///   reason.
    @inlinable
    public func submit(
        contentsOf commands: some RandomAccessCollection<(command: Machine.Command, correlation: UInt64)>,
        priority: CommandPriority = .normal
    ) throws(FlotillaError) -> Int {
        var position = commands.startIndex
        return try submit(count: commands.count, OperationKind(priority)) { _, buffer in
            let next = commands[position]
            commands.formIndex(after: &position)
            CommandItem.append(hasSession: hasSession, into: &buffer) { next.command.encode(into: &$0) }
            return next.correlation
        }
    }

    /// Submits queries in order, until the client reaches its limit of operations in flight.
    ///
    /// - Returns: The number of queries accepted from the start of the collection, which can be zero. Submit the
    ///   remaining queries after results have arrived.
    /// - Throws: `FlotillaError` with the code `tooLarge` or `shuttingDown` if the first query is rejected for that
    ///   reason.
    @inlinable
    public func submit(
        contentsOf queries: some RandomAccessCollection<(query: Machine.Query, correlation: UInt64)>,
        consistency: QueryConsistency = .consistent
    ) throws(FlotillaError) -> Int {
        var position = queries.startIndex
        return try submit(count: queries.count, OperationKind(consistency)) { _, buffer in
            let next = queries[position]
            queries.formIndex(after: &position)
            QueryBatch.append(correlation: 0, into: &buffer) { next.query.encode(into: &$0) }
            return next.correlation
        }
    }

    /// Submits a query, whose result is later passed to the handler in ``NotificationBatch/queries``.
    ///
    /// Queries are not ordered relative to commands, so a query may not see a command that is still in flight.
    ///
    /// - Throws: The same errors as `submit(_:correlation:priority:)`.
    @inlinable
    public func submit(
        query: Machine.Query, consistency: QueryConsistency = .consistent, correlation: UInt64
    ) throws(FlotillaError) {
        try submit(OperationKind(consistency), correlation) { buffer in
            QueryBatch.append(correlation: 0, into: &buffer) { query.encode(into: &$0) }
        }
    }

    @usableFromInline
    func submit(
        _ kind: OperationKind, _ correlation: UInt64, _ write: (inout ByteBuffer) -> Void
    ) throws(FlotillaError) {
        try submit(kind, to: .pipeline(number), correlation, write)
    }

    private func submit(
        _ kind: OperationKind, to sink: Sink, _ correlation: UInt64, _ write: (inout ByteBuffer) -> Void
    ) throws(FlotillaError) {
        let admission = client.submissions.submit(
            route: route, kind: kind, sink: sink, correlation: correlation, deadline: .now() + timeout,
            write)
        guard case .accepted(let wake) = admission else { throw admission.refusal }
        if wake { client.wake() }
    }

    @usableFromInline
    func submit(
        count: Int, _ kind: OperationKind, _ write: (Int, inout ByteBuffer) -> UInt64
    ) throws(FlotillaError) -> Int {
        let (accepted, wake, refusal) = client.submissions.submit(
            count: count, route: route, kind: kind, sink: .pipeline(number), deadline: .now() + timeout, write)
        if wake { client.wake() }
        if let refusal, accepted == 0, refusal.refusal.code != .busy { throw refusal.refusal }
        return accepted
    }

    /// Submits an encoded command. If the client is at its limit of operations in flight, the command is queued.
    func submitOrWait(_ item: ByteBuffer, correlation: UInt64) throws(FlotillaError) {
        let admission = client.submissions.submitOrWait(
            SubmissionQueue.Waiter(
                route: route, kind: .command, item: item, sink: .pipeline(number), correlation: correlation,
                deadline: .now() + timeout))
        guard case .accepted(let wake) = admission else { throw admission.refusal }
        if wake { client.wake() }
    }
}

extension ClusterClient {
    /// Creates a pipeline that passes the results of its commands and queries to a handler.
    ///
    /// - Parameters:
    ///   - timeout: The time limit for each command or query, measured from its submission, or `nil` to use
    ///     ``ClientConfiguration/timeout``.
    ///   - onNotifications: The handler for each batch of results. The handler runs on the client's event loop and must
    ///     not block. It may submit more operations to the pipeline.
    @inlinable
    public func pipeline(
        timeout: Duration? = nil, onNotifications: @escaping @Sendable (NotificationBatch<Machine>) -> Void
    ) -> Pipeline<Machine> {
        Pipeline(self, timeout: timeout, onNotifications: onNotifications)
    }
}
