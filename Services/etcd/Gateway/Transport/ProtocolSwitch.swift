import NIOCore

/// Tells HTTP/2 from HTTP/1.1 by the first bytes of a connection, and then leaves the pipeline.
final class ProtocolSwitch: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    private let connection: AcceptedConnection
    private let addHandlers: (_ isHTTP2: Bool) throws -> Void
    private var received = ByteBuffer()
    private var timer: Scheduled<Void>?

    /// - Parameter addHandlers: if it throws, the connection is closed.
    init(on connection: AcceptedConnection, addHandlers: @escaping (_ isHTTP2: Bool) throws -> Void) {
        (self.connection, self.addHandlers) = (connection, addHandlers)
    }

    func handlerAdded(context: ChannelHandlerContext) {
        timer = context.eventLoop.assumeIsolated().scheduleTask(in: .seconds(60)) { [connection] in
            connection.close(because: "the client has sent no request for 60 seconds")
        }
    }

    func handlerRemoved(context: ChannelHandlerContext) { timer?.cancel() }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { connection.close(after: error) }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event is ChannelShouldQuiesceEvent { context.close(promise: nil) }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        received.writeImmutableBuffer(unwrapInboundIn(data))
        guard let start = received.peekString(length: 3) else { return }
        if start.utf8.starts(with: [0x16, 3]) {
            return connection.close(because: "the client uses TLS on a plain port")
        }
        do { try addHandlers(start == "PRI") } catch { return connection.close(after: error) }
        context.fireChannelRead(wrapInboundOut(received))
        context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
    }
}
