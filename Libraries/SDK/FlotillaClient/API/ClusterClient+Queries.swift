import FlotillaMachine
import FlotillaWire
import NIOCore

/// The answer to a query, and the state that it comes from.
public struct QueryResult<Answer: Sendable>: Sendable {
    /// The answer of the state machine.
    public var answer: Answer
    /// The last entry that this state includes.
    public var index: LogIndex
    /// The term of the server that answered.
    public var term: Term
    /// The server that answered.
    public var server: ServerUID
    /// The name of that server, if the client knows it.
    public var name: ServerID?
}

extension QueryResult: Equatable where Answer: Equatable {}

extension ClusterClient {
    /// Sends a query to the state machine, and returns the answer with the state that it comes from.
    ///
    /// - Parameters:
    ///   - consistency: how fresh the answer must be.
    ///   - entry: an entry that the server must have applied before it answers. With a local query, this makes sure
    ///     that the answer includes the caller's own command.
    ///   - timeout: the limit for the whole call; `nil` for `ClientConfiguration.timeout`.
    /// - Throws: as `query(_:consistency:timeout:)`. Also `FlotillaError` with `timeout` if the server has not applied
    ///   the entry in time, or within 30 seconds, and with `invalidArgument` if its log has an entry of another term at
    ///   this index.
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

    /// A query as the client queues it.
    package func item(after entry: AppliedEntry?, of encode: (inout ByteBuffer) -> Void) -> ByteBuffer {
        var item = ByteBufferAllocator().buffer(capacity: 256)
        QueryBatch.append(correlation: 0, after: entry, into: &item) { encode(&$0) }
        return item
    }

    /// Sends a query to the member on a node, and returns the answer with the state that it comes from.
    ///
    /// - Throws: `FlotillaError` with `unknownMember` if the cluster has no member there, or with `unreachable`;
    ///   otherwise as `ask(_:consistency:after:timeout:)`.
    public func ask(
        _ query: Machine.Query, on node: NodeName, after entry: AppliedEntry? = nil, timeout: Duration? = nil
    ) async throws -> QueryResult<Machine.Answer> {
        var member = self
        member.route = client.submissions.route(RouteKey(cluster: name, lane: 0, machine: machine, node: node))
        return try await member.ask(query, consistency: .local, after: entry, timeout: timeout)
    }
}
