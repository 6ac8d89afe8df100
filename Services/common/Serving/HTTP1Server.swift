import HummingbirdCore
import Logging
import NIOCore
import NIOHTTP1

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

    /// Sets up a connection for a handler of SwiftNIO's HTTP/1 messages, which costs less than a responder. The handler
    /// must respond to each request in order, and with status 400 to an `HTTPParserError`.
    package static func add(_ handler: any ChannelHandler, to pipeline: ChannelPipeline.SynchronousOperations) throws {
        try pipeline.configureHTTPServerPipeline(
            withPipeliningAssistance: false, withErrorHandling: false, withOutboundHeaderValidation: false)
        try HTTP1Persistence.add(to: pipeline) { _ in }
        try pipeline.addHandler(handler)
    }

    package func handle(value: HTTP1Channel.Value, logger: Logger) async {
        await handleHTTP(asyncChannel: value, logger: logger)
    }
}
