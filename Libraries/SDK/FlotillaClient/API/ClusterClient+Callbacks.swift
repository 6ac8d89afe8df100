import FlotillaWire
import NIOCore

extension ClusterClient {
    /// Sends an encoded command or query and passes the result to a callback, for callers that do not run in a task.
    /// The operation bypasses `observer`, so it produces no metrics or spans.
    ///
    /// - Parameters:
    ///   - consistency: The consistency of a query, or `nil` for a command.
    ///   - complete: Called exactly once, on the client's event loop, or synchronously if the client rejects the
    ///     submission. The callback must not block.
    package func send(
        _ item: ByteBuffer, consistency: QueryConsistency?, deadline: NIODeadline,
        _ complete: @escaping @Sendable (Result<RawResult, any Error>) -> Void
    ) {
        client.submit(
            item, consistency.map { OperationKind($0) } ?? .command, route: route,
            ticket: client.submissions.nextNumber(), deadline: deadline, for: .callback(Caller.Callback(complete)))
    }
}
