import FlotillaWire
import NIOCore

extension ClusterClient {
    /// Sends a command or a query for a caller without a task. No telemetry sees it.
    ///
    /// - Parameters:
    ///   - consistency: `nil` for a command.
    ///   - complete: called exactly once: on the client's event loop, or at once if the client refuses. It must not block.
    /// - Returns: the number for `FlotillaClient.cancel`.
    package func send(
        _ item: ByteBuffer, consistency: QueryConsistency?, deadline: NIODeadline,
        _ complete: @escaping @Sendable (Result<RawResult, any Error>) -> Void
    ) -> UInt64 {
        let ticket = client.submissions.nextNumber()
        submit(item, consistency.map { OperationKind($0) } ?? .command, ticket: ticket, deadline: deadline, complete)
        return ticket
    }
}
