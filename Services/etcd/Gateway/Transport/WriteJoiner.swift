import NIOCore

/// Joins short writes until the next flush. An answer is four of them, and TLS would make a record of each.
final class WriteJoiner: ChannelOutboundHandler {
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// More is passed on at once, so that the connection still tells when it is full.
    private static let byteLimit = 16 << 10
    private var joined: ByteBuffer?
    private var context: ChannelHandlerContext?

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }
    func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }

    /// Sends whole frames behind all that was written.
    func send(_ frames: ByteBuffer) {
        guard let context else { return }
        passOn(context, nil)
        context.writeAndFlush(wrapOutboundOut(frames), promise: nil)
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        if joined == nil { joined = context.channel.allocator.buffer(capacity: 1_024) }
        joined?.writeImmutableBuffer(unwrapOutboundIn(data))
        if promise != nil || joined?.readableBytes ?? 0 >= Self.byteLimit { passOn(context, promise) }
    }

    func flush(context: ChannelHandlerContext) {
        passOn(context, nil)
        context.flush()
    }

    private func passOn(_ context: ChannelHandlerContext, _ promise: EventLoopPromise<Void>?) {
        if let bytes = joined.take() { context.write(wrapOutboundOut(bytes), promise: promise) }
    }
}
