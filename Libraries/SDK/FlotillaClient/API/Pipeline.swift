import FlotillaMachine
import FlotillaWire
import NIOCore

/// The results of commands and queries of a pipeline that arrived at about the same time.
public struct NotificationBatch<Machine: StateMachine>: Sendable {
    /// A command that was applied.
    public struct Applied: Sendable {
        /// The reply of the state machine.
        public var reply: Machine.Reply
        /// The index of the command in the log.
        public var index: LogIndex

        @inlinable
        init(reply: Machine.Reply, index: LogIndex) {
            self.reply = reply
            self.index = index
        }
    }

    /// The result of one command.
    public struct CommandNotification: Sendable {
        /// The number that was given to `submit`.
        public var correlation: UInt64
        /// The reply, or the reason why there is none. The code of the error says whether the command was applied.
        public var result: Result<Applied, FlotillaError>
    }

    /// The result of one query.
    public struct QueryNotification: Sendable {
        /// The number that was given to `submit`.
        public var correlation: UInt64
        /// The answer, or the reason why there is none.
        public var result: Result<Machine.Answer, FlotillaError>
    }

    /// The commands. Those that went over one connection are in the order in which they were applied.
    public var commands: [CommandNotification] = []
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
            // If there is a reply, the command was applied. `malformed` would say that it changed nothing.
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

/// Sends many commands and queries without waiting for each: the fastest way. The results come back in batches.
///
/// Submitting never suspends. It can be done from any thread, and also from the handler, which causes no thread switch.
/// Each accepted command or query with a correlation is notified exactly once.
///
/// Commands are sent in the order of their submission. A command that has to be sent again, because it was rejected or
/// not answered, may be applied after later ones.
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
        // The pipelines of a client are spread over its connections. Each one stays on the same connection, to keep its
        // order.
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

    /// Submits a command.
    ///
    /// - Parameters:
    ///   - correlation: a number that the notification repeats.
    ///   - priority: with `low`, the leader appends the command when commands of normal priority leave room. Commands
    ///     of low priority keep their own order.
    /// - Throws: `FlotillaError` with `busy` if the client has as many commands in flight as its configuration allows,
    ///   `tooLarge` or `shuttingDown`. The command was not submitted then.
    @inlinable
    public func submit(
        _ command: Machine.Command, correlation: UInt64, priority: CommandPriority = .normal
    ) throws(FlotillaError) {
        try submit(OperationKind(priority), correlation) { buffer in
            CommandItem.append(hasSession: hasSession, into: &buffer) { command.encode(into: &$0) }
        }
    }

    /// Submits a command that is not notified, not even if it fails. `ClientCounters.unnotifiedFailures` counts those that
    /// do. Otherwise as `submit(_:correlation:priority:)`.
    public func submit(_ command: Machine.Command, priority: CommandPriority = .normal) throws(FlotillaError) {
        try submit(OperationKind(priority), to: .nobody, 0) { buffer in
            CommandItem.append(hasSession: hasSession, into: &buffer) { command.encode(into: &$0) }
        }
    }

    /// Submits commands in order, as many as the configuration of the client allows.
    ///
    /// - Returns: how many were accepted. Submit the rest again once notifications have come.
    /// - Throws: `FlotillaError` with `tooLarge` or `shuttingDown`, if the first command was refused for this reason.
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

    /// Submits queries in order, as many as the configuration of the client allows. Otherwise as `submit(contentsOf:)`
    /// for commands.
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

    /// Submits a query. Its notification is among the `queries` of a batch. Queries are not ordered relative to
    /// commands.
    ///
    /// - Throws: as `submit(_:correlation:)`.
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

    /// Submits an encoded command. If there is no room, the command waits for its turn.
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
    /// Makes a pipeline that passes its notifications to a handler.
    ///
    /// - Parameters:
    ///   - timeout: the limit for each command or query, counted from its submission; `nil` for
    ///     `ClientConfiguration.timeout`.
    ///   - onNotifications: called on the client's event loop, so it must not block. It may submit to the pipeline.
    @inlinable
    public func pipeline(
        timeout: Duration? = nil, onNotifications: @escaping @Sendable (NotificationBatch<Machine>) -> Void
    ) -> Pipeline<Machine> {
        Pipeline(self, timeout: timeout, onNotifications: onNotifications)
    }
}
