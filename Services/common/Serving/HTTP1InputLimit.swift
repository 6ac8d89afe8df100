import NIOCore
import NIOHTTP1

/// Bounds the buffer of the HTTP/1 decoder, which keeps all input that it does not parse.
final class HTTP1InputLimit: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    /// The decoder limits headers to 80 KiB, but does not count the whitespace between their names and values.
    private static let undecodedBytesMax = 256 << 10

    private var undecodedBytes = 0
    private(set) var isDiscarding = false

    /// Resets the count of undecoded bytes. Called whenever the decoder has produced a part of a request.
    func noteProgress() { undecodedBytes = 0 }

    func discardFurtherInput() { isDiscarding = true }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !isDiscarding else { return }
        undecodedBytes += unwrapInboundIn(data).readableBytes
        context.fireChannelRead(data)
        if undecodedBytes > Self.undecodedBytesMax { context.fireErrorCaught(HTTPParserError.headerOverflow) }
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        context.fireChannelReadComplete()
        // Keep reading while input is being discarded, because the application may have stopped reading in the middle
        // of a body.
        if isDiscarding { context.read() }
    }
}
