import FlotillaWire
import NIOCore
import NIOSSL

/// The first channel handler of a connection accepted on a TLS-enabled port. The handler detects from the first bytes
/// whether the connection uses TLS or plaintext, paces the TLS handshake, and then removes itself from the pipeline.
///
/// A plaintext connection starts with a little-endian frame length of at most 4,096, so its third byte is 0. In TLS,
/// the third byte is part of the version, and is never 0. A connection that sends nothing costs little more than its
/// socket.
package final class ConnectionGate: ChannelInboundHandler, RemovableChannelHandler {
    package typealias InboundIn = ByteBuffer
    package typealias InboundOut = ByteBuffer
    package typealias OutboundOut = ByteBuffer

    /// The callbacks with which a listening port configures its accepted connections.
    package struct Policy {
        /// Returns the current TLS settings for a new connection.
        let settings: () -> TLSSettings
        /// Returns the error with which to refuse a plaintext connection, or `nil` if plaintext is allowed.
        let refusalOfPlain: () -> FlotillaError?
        /// Creates the application's handler for a connection. The argument provides the peer's certificate name, and
        /// is `nil` for a plaintext connection.
        let user: (TLSBoundary?) -> any ChannelHandler
        /// Called with the remote address and the reason when a connection fails before it is established.
        let failed: (NodeAddress?, String) -> Void

        package init(
            settings: @escaping () -> TLSSettings, refusalOfPlain: @escaping () -> FlotillaError?,
            user: @escaping (TLSBoundary?) -> any ChannelHandler, failed: @escaping (NodeAddress?, String) -> Void
        ) {
            self.settings = settings
            self.refusalOfPlain = refusalOfPlain
            self.user = user
            self.failed = failed
        }
    }

    private let queue: HandshakeQueue
    private let policy: Policy
    private var context: ChannelHandlerContext?
    private var timer: Scheduled<Void>?
    /// The bytes that have been received but not yet passed to the next handler.
    private var held = ByteBuffer()
    private var passedBytes = 0
    private var boundary: TLSBoundary?
    /// Whether the connection has received data and waits in the `HandshakeQueue`. If `false`, the node is waiting for
    /// the peer.
    private(set) var isReady = false
    /// The time since which the node has been waiting for the peer to send data.
    private(set) var waitsSince: NIODeadline
    /// Whether the connection's TLS handshake has started.
    var hasBegun: Bool { boundary != nil }
    /// Whether reading from the socket is paused because `held` exceeds the handshake size limit.
    private var isPaused = false
    private var isClosed = false
    /// The total time that the event loop has spent on this connection's handshake steps.
    var spent = TimeAmount.nanoseconds(0)

    package init(queue: HandshakeQueue, policy: Policy) {
        self.queue = queue
        waitsSince = queue.now
        self.policy = policy
    }

    package func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        queue.add(self)
        timer = context.eventLoop.assumeIsolated().scheduleTask(in: queue.limits.time) {
            self.fail("nothing was known of it in time")
        }
    }

    package func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
        timer?.cancel()
        queue.remove(self)
    }

    package func channelActive(context: ChannelHandlerContext) {
        // Do not forward `channelActive` yet. The later handlers are added and activated once the first bytes show
        // whether the connection uses TLS or plaintext.
    }

    // MARK: Reading

    package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !isClosed else { return }
        var arrived = unwrapInboundIn(data)
        if held.readableBytes == 0 { held = arrived } else { held.writeBuffer(&arrived) }
        // Limit memory use by pausing reads until the handshake has processed the buffered bytes.
        if held.readableBytes > queue.limits.handshakeBytes { setReading(false) }
        guard !isReady else { return }
        do {
            if boundary == nil, try isPlain() == true { return openPlain(context) }
            guard try boundary != nil || hasWholeRecord() else { return }
            isReady = true
            queue.enqueue(self, hasBegun: boundary != nil)
        } catch { fail("\(error)") }
    }

    package func channelReadComplete(context: ChannelHandlerContext) {
        // Do not forward the event, because this handler fires its own `channelReadComplete` whenever it passes on
        // data.
    }

    /// Returns whether the connection is plaintext, or `nil` if fewer than three bytes have arrived.
    private func isPlain() throws(TLSFailure) -> Bool? {
        held.getInteger(at: held.readerIndex + 2, as: UInt8.self).map { $0 == 0 }
    }

    /// Returns whether the first TLS record has arrived completely, before which no handshake is started. Throws if the
    /// data is not a TLS handshake record or is too long.
    private func hasWholeRecord() throws(TLSFailure) -> Bool {
        guard let length = held.getInteger(at: held.readerIndex + 3, as: UInt16.self) else { return false }
        guard Int(length) <= queue.limits.firstRecordBytes, held.getInteger(at: held.readerIndex) == UInt8(22) else {
            throw TLSFailure("it speaks neither Flotilla's protocol nor TLS")
        }
        return held.readableBytes >= 5 + Int(length)
    }

    private func setReading(_ isReading: Bool) {
        guard isReading == isPaused else { return }
        isPaused = !isReading
        // Ignore the error, because setting the option fails only on a channel that is closing.
        try? context?.channel.syncOptions?.setOption(.autoRead, value: isReading)
    }

    // MARK: Plain connections

    private func openPlain(_ context: ChannelHandlerContext) {
        if let refusal = policy.refusalOfPlain() {
            var buffer = ByteBuffer()
            buffer.writeFrame(.error) { refusal.encode(into: &$0) }
            context.writeAndFlush(wrapOutboundOut(buffer), promise: nil)
            return fail("it is not encrypted")
        }
        do {
            let user = policy.user(nil)
            try context.pipeline.syncOperations.addHandler(user, position: .after(self))
            leave(context)
        } catch { fail("\(error)") }
    }

    // MARK: Handshakes

    /// Runs one step of the TLS handshake by passing the buffered bytes, up to the handshake size limit, to the TLS
    /// handler.
    ///
    /// - Returns: Whether the handshake has completed successfully.
    func step() -> Bool {
        defer { waitsSince = queue.now }
        isReady = false
        guard let context, !isClosed else { return false }
        if boundary == nil {
            do { try begin(context) } catch {
                fail("\(error)")
                return false
            }
        }
        let length = min(held.readableBytes, queue.limits.handshakeBytes - passedBytes)
        guard length > 0, let part = held.readSlice(length: length) else {
            fail("its handshake has more than \(queue.limits.handshakeBytes) bytes")
            return false
        }
        passedBytes += length
        context.fireChannelRead(wrapInboundOut(part))
        context.fireChannelReadComplete()
        guard boundary?.name != nil else {
            setReading(true)
            return false
        }
        leave(context)
        return true
    }

    private func begin(_ context: ChannelHandlerContext) throws {
        let pipeline = context.pipeline.syncOperations
        let settings = policy.settings()
        let handler = settings.acceptingHandler()
        let boundary = TLSBoundary(on: context.eventLoop) {
            settings.credentials.failure(of: $0, shown: handler.peerCertificate)
        }
        self.boundary = boundary
        // Add the handlers in reverse order, because each is inserted directly after this handler.
        try pipeline.addHandler(policy.user(boundary), position: .after(self))
        try pipeline.addHandler(boundary, position: .after(self))
        try pipeline.addHandler(handler, position: .after(self))
        boundary.opened.assumeIsolated().whenFailure { error in self.ended("\(error)") }
    }

    // MARK: Finishing

    /// Passes any buffered bytes to the next handler, and removes this handler from the queue and from the pipeline.
    private func leave(_ context: ChannelHandlerContext) {
        timer?.cancel()
        queue.remove(self)
        if boundary == nil { context.fireChannelActive() }
        if held.readableBytes > 0 {
            context.fireChannelRead(wrapInboundOut(held))
            context.fireChannelReadComplete()
        }
        held = ByteBuffer()
        setReading(true)
        context.pipeline.syncOperations.removeHandler(self, promise: nil)
    }

    /// Closes this unauthenticated connection to free a slot for another connection.
    func close() { fail("others wait, and nothing was known of it yet") }

    private func fail(_ reason: String) {
        ended(reason)
        context?.close(promise: nil)
    }

    private func ended(_ reason: String) {
        guard !isClosed else { return }
        isClosed = true
        queue.remove(self)
        // Do not report a connection that sent no data, such as a health check or a port scan.
        guard passedBytes + held.readableBytes > 0 else { return }
        policy.failed(context?.channel.remoteAddress.flatMap { NodeAddress($0) }, reason)
    }
}

extension NodeAddress {
    /// Converts a socket address. Returns `nil` if the address has no IP address and port.
    package init?(_ address: SocketAddress) {
        guard let host = address.ipAddress, let port = address.port else { return nil }
        self.init(host: host, port: UInt16(clamping: port))
    }
}
