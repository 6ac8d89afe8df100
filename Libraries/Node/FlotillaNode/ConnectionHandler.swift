import FlotillaDNS
import FlotillaKernel
import FlotillaSecurity
import FlotillaWire
import NIOCore

/// A connection. Passes incoming frames to the kernel, and sends what the kernel has written to the link. Everything
/// happens on the node's event loop.
final class ConnectionHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let runtime: NodeRuntime
    private let dial: Kernel.Dial?
    /// Shows who is at the other end; `nil` if the connection is not encrypted.
    private let boundary: TLSBoundary?
    private var link: Link?
    private var context: ChannelHandlerContext?
    /// The beginning of a frame that has not arrived completely.
    private var unfinished: ByteBuffer?
    private var closeReason = "the other side closed the connection"
    /// Whether the connection is one of a client, and there is room for it.
    private var isAdmitted = false

    /// Whether the client is not read from, because it does not read its responses.
    private var isPaused = false { didSet { updateReading() } }
    /// The length of the unfinished frame, if it needs the node's `UploadBudget`, and whether it still waits for that.
    private var uploadBytes = 0
    private var waitsForUpload = false
    private var uploadTimer: Scheduled<Void>?
    /// A client is paused above this many unsent bytes.
    private static let pausingBytes = 8 << 20
    /// With a memory limit, further clients read 64 KiB at a time and not 1 MiB, since a channel keeps its buffers.
    private static let fewConnections = 32
    private var isFlushing = false
    private var backlogTimer: Scheduled<Void>?

    init(runtime: NodeRuntime, dial: Kernel.Dial?, boundary: TLSBoundary? = nil) {
        self.runtime = runtime
        self.dial = dial
        self.boundary = boundary
    }

    func channelActive(context: ChannelHandlerContext) {
        self.context = context
        guard dial != nil || runtime.hasCapacity(forClient: false) else { return context.close(promise: nil) }
        context.channel.keepSendQueueShort()
        if dial == nil { context.channel.noticeVanishedHost() }
        let speaker = boundary?.name.map { Speaker.certified($0) } ?? .anybody
        link = runtime.opened(self, dial: dial, as: speaker, from: context.remoteAddress.flatMap { NodeAddress($0) })
        context.fireChannelActive()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard let link else { return }
        var buffer = prependUnfinishedFrame(to: unwrapInboundIn(data))
        do {
            let before = buffer.readableBytes
            try runtime.received(&buffer, on: link)
            keep(buffer)
            if runtime.uploads != nil, link.isFromClient, uploadBytes == 0 || buffer.readableBytes < before {
                reserveUpload(Int(buffer.peekInteger(endianness: .little, as: UInt32.self) ?? 0))
            }
        } catch {
            // The other side breaks the protocol. What a client has asked for before that is answered.
            if link.isFromClient { flush(link) }
            return refuse(FlotillaError(.refused, error.description), context: context)
        }
        if !isAdmitted, link.isFromClient { admit(context: context) }
    }

    /// Takes a client that has just said that it is one, or refuses it if the room is needed for nodes.
    private func admit(context: ChannelHandlerContext) {
        isAdmitted = true
        if runtime.uploads != nil, runtime.connectionCount > Self.fewConnections {
            // A channel that is closing needs no option.
            try? context.channel.syncOptions?.setOption(.maxMessagesPerRead, value: 1)
            try? context.channel.syncOptions?.setOption(.recvAllocator, value: AdaptiveRecvByteBufferAllocator())
        }
        guard !runtime.hasCapacity(forClient: true) else { return }
        let reason = "the node has reached its connection limit, which follows from \(runtime.connectionLimit.cause)"
        refuse(FlotillaError(.refused, reason), context: context)
    }

    /// Returns the bytes of any unfinished frame followed by the new bytes. Copies only if a frame is unfinished.
    private func prependUnfinishedFrame(to arrived: ByteBuffer) -> ByteBuffer {
        guard var buffer = unfinished else { return arrived }
        unfinished = nil
        buffer.writeImmutableBuffer(arrived)
        return buffer
    }

    private func keep(_ rest: ByteBuffer) {
        guard rest.readableBytes > 0 else { return }
        // A long frame arrives in many parts. Once it fills half of its memory, it gets room for all of it, so that it
        // is not copied with each part. It also leaves a buffer with earlier frames, which would be copied with it.
        let expected = Kernel.expectedLength(of: rest) ?? 0
        guard rest.readerIndex > 0 || expected > rest.capacity && 2 * rest.readableBytes > rest.capacity else {
            unfinished = rest
            return
        }
        var kept = ByteBufferAllocator().buffer(capacity: expected)
        kept.writeImmutableBuffer(rest)
        unfinished = kept
    }

    private func updateReading() {
        // A channel that is closing needs no option.
        try? context?.channel.syncOptions?.setOption(.autoRead, value: !isPaused && !waitsForUpload)
    }

    private func reserveUpload(_ length: Int) {
        let bytes = length > UploadBudget<ConnectionHandler>.freeBytes ? min(length, Limits.frameBytes) : 0
        guard bytes > 0 || uploadBytes > 0 else { return }
        uploadBytes = bytes
        waitsForUpload = bytes > 0
        uploadTimer?.cancel()
        for handler in runtime.uploads?.reserve(bytes, for: self) ?? [] {
            handler.waitsForUpload = false
            handler.updateReading()
            handler.watchUpload()
        }
        updateReading()
    }

    /// Closes the connection if its frame stalls while others wait for the room.
    private func watchUpload() {
        let arrived = unfinished?.readableBytes
        uploadTimer = context?.eventLoop.assumeIsolated().scheduleTask(in: .seconds(2)) { [self] in
            guard let context, unfinished?.readableBytes == arrived, runtime.uploads?.isWanted == true else {
                return watchUpload()
            }
            refuse(
                FlotillaError(.busy, "a long frame has stalled, and other clients need its memory"), context: context)
        }
    }

    /// Tells the other side why, and closes the connection.
    private func refuse(_ error: FlotillaError, context: ChannelHandlerContext) {
        closeReason = error.message
        var buffer = context.channel.allocator.buffer(capacity: 256)
        buffer.writeFrame(.error) { error.encode(into: &$0) }
        context.writeAndFlush(wrapOutboundOut(buffer), promise: nil)
        context.close(promise: nil)
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        runtime.scheduleTurn()
        context.fireChannelReadComplete()
    }

    func channelInactive(context: ChannelHandlerContext) {
        self.context = nil
        backlogTimer?.cancel()
        reserveUpload(0)
        if let link { runtime.closed(link, reason: closeReason) }
        link = nil
        context.fireChannelInactive()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        closeReason = ConnectFailure(error).reason
        if let dial, let failure = error as? TLSFailure, failure.isFinal { runtime.noteRefusal(failure, by: dial) }
        context.close(promise: nil)
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        if !isFlushing { checkBacklog() }
        context.fireChannelWritabilityChanged()
    }

    private func checkBacklog() {
        runtime.updateClock()
        reportBacklog()
        runtime.scheduleTurn()
    }

    /// Tells the kernel what the socket has not taken. Asking the channel is slow, so a backlog below its high water mark
    /// counts as none.
    private func reportBacklog() {
        guard let link, let channel = context?.channel else { return }
        // Options fail only on a channel that is closing.
        let bytes = channel.isWritable ? 0 : (try? channel.syncOptions?.getOption(.bufferedWritableBytes)) ?? 0
        runtime.kernel.socketHolds(bytes, of: link)
        if link.isFromClient, isPaused != (bytes > Self.pausingBytes) { isPaused.toggle() }
        guard bytes > 0, backlogTimer == nil else { return }
        // The channel does not report progress above its low water mark.
        backlogTimer = channel.eventLoop.assumeIsolated().scheduleTask(in: .milliseconds(250)) {
            self.backlogTimer = nil
            self.checkBacklog()
        }
    }

    /// Sends everything that the link has.
    func flush(_ link: Link) {
        guard let context else { return link.drain { _ in } }
        let hadBacklog = !context.channel.isWritable
        isFlushing = true
        link.drain { context.write(wrapOutboundOut($0), promise: nil) }
        context.flush()
        isFlushing = false
        reportBacklog()
        // What has waited for room in the socket can go on now.
        if hadBacklog, context.channel.isWritable { runtime.scheduleTurn() }
        if link.closesAfterFlush { close() }
    }

    /// Closes the connection at once. What the socket does not take is lost, perhaps from the middle of a frame.
    ///
    /// A client that reads slowly may therefore miss replies to commands that were applied. Waiting for it would not
    /// spare clients anything: other commands are open when a node stops, and their outcome is unknown as well.
    func close() {
        context?.writeAndFlush(wrapOutboundOut(ByteBuffer()), promise: nil)
        context?.close(promise: nil)
    }
}
