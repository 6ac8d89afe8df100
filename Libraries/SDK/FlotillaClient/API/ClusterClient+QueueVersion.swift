import FlotillaMachines
import FlotillaWire
import NIOCore

extension ClusterClient where Machine == Queue {
    /// Sends a `Queue.Command` or a `Queue.Retry` that earlier versions of the state machine may reject.
    ///
    /// - Throws: `FlotillaError` with `unsupported` if the cluster's version lacks the command; otherwise as
    ///   `process(_:timeout:)`.
    package func processNew(_ command: some WireCodable, timeout: Duration? = nil) async throws -> Queue.Reply {
        do {
            return try await process(item: item { command.encode(into: &$0) }, timeout: timeout).reply
        } catch let error as FlotillaError {
            // Treat `malformed` as an unsupported command if this client can decode the command. A leader of an earlier
            // release cannot distinguish a new command from a malformed command.
            guard error.code == .malformed, command.isReadable else { throw error }
            throw FlotillaError(
                .unsupported,
                "the queue \(name) runs an earlier version, which does not support this command: upgrade the nodes of "
                    + "all its members, and finish the upgrade")
        }
    }
}

extension WireCodable {
    /// Whether this release can decode the encoded command. The decoding error is discarded, because the leader's error
    /// already gives the reason.
    fileprivate var isReadable: Bool {
        var bytes = ByteBuffer()
        encode(into: &bytes)
        var reader = WireReader(bytes)
        return (try? Self(from: &reader)) != nil
    }
}
