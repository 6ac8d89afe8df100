import FlotillaDNS
import FlotillaKernel
import FlotillaSecurity
import FlotillaWire
import NIOCore

/// The channel handler of one connection to a client or another node. It passes received bytes to the engine, and
/// sends the frames that the engine has queued on the connection's `Link`. All methods run on the node's event loop.
final class ConnectionHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let runtime: NodeRuntime
    private let dial: Engine.Dial?
    /// Provides the name in the remote side's TLS certificate. `nil` if the connection is not encrypted.
    private let boundary: TLSBoundary?
    private var link: Link?
    private var context: ChannelHandlerContext?
    private var assembler = FrameAssembler()
    private var closeReason = "the other side closed the connection"
    /// Whether the connection has been identified as a client's and checked against the connection limit.
    private var isAdmitted = false

    /// Whether reading from the client is paused because the client is not reading its responses (backpressure).
    private var isPaused = false { didSet { updateReading() } }
    /// The length of the partially received frame if that frame needs a reservation in the node's `UploadBudget`, and
    /// otherwise 0. `waitsForUpload` is `true` until the reservation is granted.
    private var uploadBytes = 0
    private var waitsForUpload = false
    /// Whether the connection's long frames need a reservation in the node's `UploadBudget`.
    private var isBudgeted: Bool { runtime.uploads != nil && link?.isFromClient == true }
    private var uploadTimer: Scheduled<Void>?
    /// The node stops reading from a client when more than this many bytes of responses are waiting to be sent to it.
    private static let pausingBytes = 8 << 20
    /// The number of connections above which a node with a memory limit reads from new clients 64 KiB at a time instead
    /// of 1 MiB. A channel retains its read buffers, so large reads use too much memory with many clients.
    private static let fewConnections = 32
    private var isFlushing = false
    /// Whether `interrupt` is writing. The kernel is then in the middle of its work, and must not be called.
    private var isInterrupting = false
    private var backlogTimer: Scheduled<Void>?

    init(runtime: NodeRuntime, dial: Engine.Dial?, boundary: TLSBoundary? = nil) {
        self.runtime = runtime
        self.dial = dial
        self.boundary = boundary
    }

    func channelActive(context: ChannelHandlerContext) {
        self.context = context
        guard dial != nil || runtime.admits(.unidentified) else { return context.close(promise: nil) }
        context.channel.keepSendQueueShort()
        if dial == nil { context.channel.noticeVanishedHost() }
        let speaker = boundary?.name.map { Speaker.certified($0) } ?? .anybody
        link = runtime.opened(self, dial: dial, as: speaker, from: context.remoteAddress.flatMap { NodeAddress($0) })
        context.fireChannelActive()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        // A channel reads during a write only if the write has failed, and the connection is then closed.
        guard let link, !isInterrupting else { return }
        var arrived = unwrapInboundIn(data)
        do {
            var hasCompletedFrame = false
            while var buffer = assembler.next(from: &arrived) {
                let before = buffer.readableBytes
                try runtime.received(&buffer, on: link)
                if buffer.readableBytes < before { hasCompletedFrame = true }
                assembler.keep(buffer, isBudgeted: isBudgeted)
            }
            if isBudgeted, uploadBytes == 0 || hasCompletedFrame {
                reserveUpload(assembler.announcedLength)
            }
        } catch {
            // The remote side has violated the protocol. Send a client the responses to its earlier requests before
            // closing the connection.
            if link.isFromClient { flush(link) }
            return refuse(FlotillaError(.refused, error.description), context: context)
        }
        if !isAdmitted, link.isFromClient { admit(link, context: context) }
    }

    /// Accepts a connection that has just identified itself as a client, or closes it if the remaining connections are
    /// reserved for others.
    private func admit(_ link: Link, context: ChannelHandlerContext) {
        isAdmitted = true
        if runtime.uploads != nil, runtime.connectionCount > Self.fewConnections {
            // Ignore errors: setting an option fails only on a channel that is closing.
            try? context.channel.syncOptions?.setOption(.maxMessagesPerRead, value: 1)
            try? context.channel.syncOptions?.setOption(.recvAllocator, value: AdaptiveRecvByteBufferAllocator())
        }
        guard !runtime.admits(link.isFromOperator ? .fleetOperator : .client) else { return }
        let reason = "the node has reached its connection limit, which follows from \(runtime.connectionLimit.cause)"
        refuse(FlotillaError(.refused, reason), context: context)
    }

    private func updateReading() {
        // Ignore errors: setting an option fails only on a channel that is closing.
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

    /// Closes the connection if no more of its partially received frame arrives for two seconds while other connections
    /// are waiting for the frame's reserved memory.
    private func watchUpload() {
        let arrived = assembler.byteCount
        uploadTimer = context?.eventLoop.assumeIsolated().scheduleTask(in: .seconds(2)) { [self] in
            guard let context, assembler.byteCount == arrived, runtime.uploads?.isWanted == true else {
                return watchUpload()
            }
            refuse(
                FlotillaError(.busy, "a long frame has stalled, and other clients need its memory"), context: context)
        }
    }

    /// Sends the error to the remote side, and closes the connection.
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
        if isInterrupting {
            context.eventLoop.assumeIsolated().execute { self.reportClosure() }
        } else {
            reportClosure()
        }
        context.fireChannelInactive()
    }

    private func reportClosure() {
        reserveUpload(0)
        if let link { runtime.closed(link, reason: closeReason) }
        link = nil
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        closeReason = ConnectFailure(error).reason
        if let dial, let failure = error as? TLSFailure, failure.isFinal { runtime.noteRefusal(failure, by: dial) }
        context.close(promise: nil)
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        if !isFlushing, !isInterrupting { checkBacklog() }
        context.fireChannelWritabilityChanged()
    }

    private func checkBacklog() {
        runtime.updateClock()
        reportBacklog()
        runtime.scheduleTurn()
    }

    /// Reports to the kernel how many bytes are buffered in the channel because the socket has not accepted them.
    /// Querying the channel is slow, so the backlog of a writable channel is reported as zero.
    private func reportBacklog() {
        guard let link, let channel = context?.channel else { return }
        // Ignore errors: reading an option fails only on a channel that is closing.
        let bytes = channel.isWritable ? 0 : (try? channel.syncOptions?.getOption(.bufferedWritableBytes)) ?? 0
        runtime.kernel.engine.socketHolds(bytes, of: link)
        if link.isFromClient, isPaused != (bytes > Self.pausingBytes) { isPaused.toggle() }
        guard bytes > 0, backlogTimer == nil else { return }
        // Poll the backlog, because the channel reports no progress until the backlog falls below its low water mark.
        backlogTimer = channel.eventLoop.assumeIsolated().scheduleTask(in: .milliseconds(250)) {
            self.backlogTimer = nil
            self.checkBacklog()
        }
    }

    /// Writes all frames that are queued on `link` to the socket.
    func flush(_ link: Link) {
        guard let context else { return link.drain { _ in } }
        let hadBacklog = !context.channel.isWritable
        isFlushing = true
        link.drain { context.write(wrapOutboundOut($0), promise: nil) }
        context.flush()
        isFlushing = false
        reportBacklog()
        // The socket has accepted the backlog, so let the kernel send the data that it was holding back.
        if hadBacklog, context.channel.isWritable { runtime.scheduleTurn() }
        if link.closesAfterFlush { close() }
    }

    /// Sends a frame while the kernel is waiting for a state machine.
    func interrupt(with frame: ByteBuffer) {
        isInterrupting = true
        context?.writeAndFlush(wrapOutboundOut(frame), promise: nil)
        isInterrupting = false
    }

    /// Closes the connection immediately. Data that the socket does not accept is discarded, possibly in the middle of
    /// a frame.
    ///
    /// A client that reads slowly may therefore miss replies to commands that were applied. Waiting for that client
    /// would not help, because a stopping node also has commands in progress, and clients must already handle their
    /// unknown outcome.
    func close() {
        context?.writeAndFlush(wrapOutboundOut(ByteBuffer()), promise: nil)
        context?.close(promise: nil)
    }
}
