import HTTPTypes
import NIOCore
import NIOHTTPTypes

/// Ends an HTTP/1.1 connection when the gateway stops, and keeps its errors for the log.
///
/// A busy client may have its next request on the way. So it is told in an answer, and only an idle connection is closed unannounced.
final class HTTPConnectionEnd: ChannelDuplexHandler, RemovableChannelHandler {
    typealias InboundIn = HTTPRequestPart
    typealias OutboundIn = HTTPResponsePart
    typealias OutboundOut = HTTPResponsePart

    private let connection: AcceptedConnection
    /// Requests whose answers are not in the socket yet.
    private var openRequests = 0
    private var isStopping = false
    private var mayClose = false

    init(for connection: AcceptedConnection) { self.connection = connection }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        connection.note(error)
        context.fireErrorCaught(error)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard event is ChannelShouldQuiesceEvent else { return context.fireUserInboundEventTriggered(event) }
        isStopping = true
        context.eventLoop.assumeIsolated().scheduleTask(in: .seconds(1)) { [self] in
            mayClose = true
            closeIfDone()
        }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if case .head = unwrapInboundIn(data) { openRequests += 1 }
        context.fireChannelRead(data)
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        switch unwrapOutboundIn(data) {
        case .head(var head) where isStopping:
            head.headerFields[.connection] = "close"
            mayClose = true
            context.write(wrapOutboundOut(.head(head)), promise: promise)
        case .end:
            let written = promise ?? context.eventLoop.makePromise()
            written.futureResult.assumeIsolated().whenSuccess { [self] in
                openRequests -= 1
                closeIfDone()
            }
            context.write(data, promise: written)
        default: context.write(data, promise: promise)
        }
    }

    private func closeIfDone() {
        if mayClose, openRequests <= 0 { connection.channel.close(promise: nil) }
    }
}
