import FlotillaMachines
import FlotillaWire
import NIOCore

extension ClusterClient where Machine == Queue {
    /// Sends a `Queue.Command` or a `Queue.Retry` that earlier versions of the state machine may reject.
    ///
    /// - Throws: `FlotillaError` with `unsupported` if the cluster's version lacks the command; otherwise as
    ///   `process(_:timeout:)`.
    package func processNew(_ command: some WireCodable, timeout: Duration? = nil) async throws -> Queue.Reply {
        try await process(item: item { command.encode(into: &$0) }, timeout: timeout).reply
    }
}
