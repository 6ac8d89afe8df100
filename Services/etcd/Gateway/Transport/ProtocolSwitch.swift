import NIOCore

/// Detects from a connection's first bytes whether the client uses HTTP/2 or HTTP/1.1, installs the matching handlers,
/// and removes itself from the pipeline.
final class ProtocolSwitch: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    private let connection: AcceptedConnection
    private let addHandlers: (_ isHTTP2: Bool) throws -> Void
    private var received = ByteBuffer()
    private var timer: Scheduled<Void>?

    /// Creates the handler for a newly accepted connection.
    ///
    /// - Parameter addHandlers: Installs the handlers for the detected protocol. If it throws, the connection is
    ///   closed.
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
