import FlotillaMachine
import FlotillaWire
import NIOCore

/// The result of a query, with information about the member and the state that produced the result.
public struct QueryResult<Answer: Sendable>: Sendable {
    /// The value that the state machine returned.
    public var answer: Answer
    /// The index of the last log entry that the member had applied when it ran the query.
    public var index: LogIndex
    /// The Raft term of the member that ran the query.
    public var term: Term
    /// The ID of the member that ran the query.
    public var server: ServerUID
    /// The name of the member that ran the query, or `nil` if the client does not know the name.
    public var name: ServerID?
}

extension QueryResult: Equatable where Answer: Equatable {}

extension ClusterClient {
    /// Runs a query, and returns the result with the log index of the state that the query read.
    ///
    /// To read your own write with a local query, pass the command's index:
    ///
    /// ```swift
    /// let written = try await cluster.process(command)
    /// let result = try await cluster.ask(query, consistency: .local, after: AppliedEntry(index: written.index))
    /// ```
    ///
    /// - Parameters:
    ///   - query: The query to run.
    ///   - consistency: How current the result must be. The default is linearizable.
    ///   - entry: A log entry that the member must apply before it runs the query.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Throws: The same errors as `query(_:consistency:timeout:)`. The code is `timeout` if the member has not
    ///   applied `entry` within the timeout or within the node's own limit, which is 30 seconds by default. The code is
    ///   `invalidArgument` if the member's log has an entry from another term at that index.
    public func ask(
        _ query: Machine.Query, consistency: QueryConsistency = .consistent, after entry: AppliedEntry? = nil,
        timeout: Duration? = nil
    ) async throws -> QueryResult<Machine.Answer> {
        let item = item(after: entry) { query.encode(into: &$0) }
        let raw = try await submit(item, OperationKind(consistency), timeout)
        return QueryResult(
            answer: try decode(raw.reply, as: Machine.Answer.self, what: "the result"), index: raw.index,
            term: raw.term,
            server: raw.server, name: raw.leader)
    }

    /// Encodes a query in the format of the client's submission queue.
    @usableFromInline
    package func item(after entry: AppliedEntry?, of encode: (inout ByteBuffer) -> Void) -> ByteBuffer {
        var item = ByteBufferAllocator().buffer(capacity: 256)
        QueryBatch.append(correlation: 0, after: entry, into: &item) { encode(&$0) }
        return item
    }

    /// Runs a local query on the member on the given node, and returns the result with the log index of the state that
    /// the query read.
    ///
    /// The result may be stale. Pass `entry` to make the member apply that log entry first.
    ///
    /// - Throws: `FlotillaError` with the code `unknownMember` if the cluster has no member on `node`, or `unreachable`
    ///   if the node cannot be reached. Also the errors of `ask(_:consistency:after:timeout:)`.
    public func ask(
        _ query: Machine.Query, on node: NodeName, after entry: AppliedEntry? = nil, timeout: Duration? = nil
    ) async throws -> QueryResult<Machine.Answer> {
        var member = self
        member.route = client.submissions.route(RouteKey(cluster: name, lane: 0, machine: machine, node: node))
        return try await member.ask(query, consistency: .local, after: entry, timeout: timeout)
    }
}
