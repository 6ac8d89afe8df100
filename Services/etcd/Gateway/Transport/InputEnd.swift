import NIOCore
import Synchronization

/// Handles an HTTP/1 client that closes its sending side. Such a client may still want its response (RFC 9112, section
/// 9.6), or may be gone. The connection is therefore closed only if the client's call waits for events.
final class InputEnd: ChannelInboundHandler, Sendable {
    typealias InboundIn = NIOAny

    private let connection: AcceptedConnection
    private let state = Mutex((hasEnded: false, isWaiting: false))

    init(of connection: AcceptedConnection) { self.connection = connection }

    /// Records whether the connection's current call is a watch or waits for a lock.
    func setWaiting(_ isWaiting: Bool) { change { $0.isWaiting = isWaiting } }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        context.fireUserInboundEventTriggered(event)
        if case ChannelEvent.inputClosed? = event as? ChannelEvent { change { $0.hasEnded = true } }
    }

    private func change(_ body: (inout (hasEnded: Bool, isWaiting: Bool)) -> Void) {
        let isOver = state.withLock { state in
            body(&state)
            return state.hasEnded && state.isWaiting
        }
        if isOver { connection.channel.close(promise: nil) }
    }
}
