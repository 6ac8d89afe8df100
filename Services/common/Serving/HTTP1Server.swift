import HTTPTypes
import HummingbirdCore
import Logging
import NIOCore

/// Serves HTTP/1 on accepted connections. All services use this type instead of Hummingbird's `HTTP1Channel`, which keeps
/// connections open that cannot take another request.
package struct HTTP1Server: HTTPChannelHandler {
    package let responder: Responder
    private let onError: @Sendable (any Error) -> Void

    /// Creates a handler that passes each request to `responder`.
    ///
    /// - Parameter onError: called with each connection error, for logging.
    package init(onError: @escaping @Sendable (any Error) -> Void = { _ in }, responder: @escaping Responder) {
        (self.onError, self.responder) = (onError, responder)
    }

    package func setup(channel: any Channel, logger: Logger) -> EventLoopFuture<HTTP1Channel.Value> {
        HTTP1Channel(responder: responder).setup(channel: channel, logger: logger).flatMapThrowing { connection in
            try HTTP1Persistence.add(to: channel.pipeline.syncOperations, onError: onError)
            return connection
        }
    }

    package func handle(value: HTTP1Channel.Value, logger: Logger) async {
        await handleHTTP(asyncChannel: value, logger: logger)
    }
}

extension HTTPRequest {
    /// Whether the client waits for the status 100 before it sends the body.
    package var expectsContinue: Bool { headerFields[.expect]?.lowercased() == "100-continue" }
}
