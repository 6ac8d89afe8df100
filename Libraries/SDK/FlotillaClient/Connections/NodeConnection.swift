import FlotillaDNS
import FlotillaSecurity
import FlotillaWire
import NIOCore

/// Receives the events of a connection.
protocol NodeConnectionDelegate: AnyObject {
    func connection(_ connection: NodeConnection, welcomedBy node: Hello.Node)
    func connection(_ connection: NodeConnection, received header: FrameHeader, body: ByteBuffer) throws(WireError)
    func connectionReadComplete(_ connection: NodeConnection)
    func connectionBecameWritable(_ connection: NodeConnection)
    func connectionClosed(_ connection: NodeConnection, error: FlotillaError)
}

/// The channel handler for one connection to a node, from the handshake until the connection closes. Used only on the
/// client's event loop.
///
/// A host name can resolve to several addresses. SwiftNIO tries each address on a separate channel, so this handler can
/// be added to several channels. The connection uses the first channel that opens.
final class NodeConnection: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// Identifies the connection within the client.
    let number: Int
    /// The address to which the client connected.
    let address: NodeAddress
    private let hello: Hello
    private let welcomeTime: TimeAmount
    private weak var delegate: (any NodeConnectionDelegate)?
    /// The context of the channel in use, or `nil` while no channel is open.
    private var context: ChannelHandlerContext?
    private var frames = FrameAccumulator(limit: Limits.frameBytesBeforeHello)
    /// Short frames that have been coalesced into one buffer and not yet written to the channel.
    private var gathered = ByteBuffer()
    private static let gatheredBytes = 32 << 10
    private var welcomeTimer: Scheduled<Void>?
    private var failure: FlotillaError?
    /// Whether the client or the node refused the connection because of a certificate or missing permissions.
    private(set) var isRefused = false
    private var isReported = false
    /// The node at the other end, or `nil` until the node's `welcome` frame has completed the handshake.
    private(set) var node: Hello.Node?
    /// The requests that are waiting for a response, by correlation number.
    var requests: [UInt64: PendingRequest] = [:]
    private var nextCorrelation: UInt64 = 1
    var watch = ConnectionWatch()
    private(set) var writtenBytes = 0
    /// The total number of bytes that the socket had accepted at the last tick, or `nil` if no bytes were waiting to be
    /// written.
    private var takenBytes: Int?

    init(
        number: Int, address: NodeAddress, clientNumber: UInt64, isOperator: Bool = false, welcomeTime: TimeAmount,
        delegate: any NodeConnectionDelegate
    ) {
        self.number = number
        self.address = address
        hello = Hello(
            role: .client(clientNumber), features: Hello.clientFeatures | (isOperator ? Hello.operatorFeature : 0))
        self.welcomeTime = welcomeTime
        self.delegate = delegate
    }

    var hasRequestWithDeadline: Bool { requests.values.contains { $0.deadline < .distantFuture } }

    /// Whether the channel can accept more data without exceeding its write buffer's high-water mark.
    var isWritable: Bool { context?.channel.isWritable ?? false }

    /// Queues a frame. `flush` sends it.
    ///
    /// Short frames are copied into one buffer. That costs less than a write to the channel for each.
    func write(_ frame: ByteBuffer) {
        writtenBytes += frame.readableBytes
        watch.wrote(frameOf: frame.readableBytes)
        let isShort = frame.readableBytes <= Self.gatheredBytes / 16
        if !isShort || gathered.readableBytes + frame.readableBytes > Self.gatheredBytes { writeGathered() }
        if isShort { gathered.writeRaw(frame) } else { context?.write(wrapOutboundOut(frame), promise: nil) }
    }

    private func writeGathered() {
        guard gathered.readableBytes > 0 else { return }
        let frames = gathered
        gathered = ByteBufferAllocator().buffer(capacity: frames.readableBytes)
        context?.write(wrapOutboundOut(frames), promise: nil)
    }

    /// Sends the queued frames.
    func flush() {
        writeGathered()
        context?.flush()
    }

    /// Treats write progress as a sign that the node is alive, if the socket has accepted bytes that were waiting at
    /// the last tick.
    func noteUploadProgress() {
        // The error can be ignored, because reading an option fails only on a channel that is closing.
        let waiting = (try? context?.channel.syncOptions?.getOption(.bufferedWritableBytes)) ?? 0
        if let takenBytes, writtenBytes - waiting > takenBytes { watch.heard() }
        takenBytes = waiting > 0 ? writtenBytes - waiting : nil
    }

    /// Sends a request, and stores the request until its response arrives.
    func send(_ pending: PendingRequest) {
        if let expected = pending.node, let found = node?.name, found != expected {
            // Do not send the request, because a different node now has this address. The request could do harm there,
            // such as deleting the wrong member.
            let text = "node \(found) is at the address of node \(expected)"
            return pending.complete(.failure(FlotillaError(.unreachable, text)))
        }
        guard !isReported else {
            return pending.complete(
                .failure(FlotillaError(.unreachable, "the connection was closed before the request was sent")))
        }
        let correlation = nextCorrelation
        nextCorrelation += 1
        requests[correlation] = pending
        var buffer = ByteBuffer()
        pending.request.writeFrame(correlation: correlation, into: &buffer)
        write(buffer)
        flush()
    }

    /// Closes the connection. `error` is reported as the reason.
    func close(_ error: FlotillaError) {
        if failure == nil { failure = error }
        guard let context else {
            report()
            return
        }
        context.close(promise: nil)
    }

    func handlerAdded(context: ChannelHandlerContext) {
        if context.channel.isActive { opened(context) }
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        // If no channel opens, the bootstrap reports the reason through `connectFailed`.
        guard context === self.context else { return }
        self.context = nil
        report()
    }

    /// Called if the connection could not be opened.
    func connectFailed(_ error: FlotillaError) {
        if failure == nil { failure = error }
        report()
    }

    /// Closes the connection after a TLS failure, such as one side rejecting the other side's certificate.
    func refused(_ failure: TLSFailure) {
        isRefused = failure.isFinal
        close(FlotillaError(.unreachable, failure.description))
    }

    func channelActive(context: ChannelHandlerContext) { opened(context) }

    func channelInactive(context: ChannelHandlerContext) {
        if context === self.context { report() }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        guard context === self.context else { return context.close(promise: nil) }
        // A TLS failure can arrive this late, because in TLS 1.3 the node verifies the client's certificate only after
        // the client has finished its handshake.
        if let failure = error as? TLSFailure { return refused(failure) }
        close(FlotillaError(.unreachable, "the connection was lost: \(ConnectFailure(error).reason)"))
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard failure == nil else { return }
        let bytes = unwrapInboundIn(data)
        watch.heard(bytes: bytes.readableBytes)
        frames.append(bytes)
        do {
            while failure == nil, let (header, body) = try frames.next() {
                if node == nil {
                    try receiveWelcome(header, body)
                } else {
                    try delegate?.connection(self, received: header, body: body)
                }
            }
        } catch {
            close(FlotillaError(.refused, "the other side breaks the protocol: \(error)"))
        }
    }

    func channelReadComplete(context: ChannelHandlerContext) { delegate?.connectionReadComplete(self) }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        if context.channel.isWritable { delegate?.connectionBecameWritable(self) }
    }

    /// Adopts a channel that has opened, and starts the handshake. Closes the channel instead if another channel is in
    /// use or the connection was already closed.
    private func opened(_ context: ChannelHandlerContext) {
        guard context !== self.context else { return }
        guard self.context == nil, !isReported else { return context.close(promise: nil) }
        self.context = context
        context.channel.keepSendQueueShort()
        greet(context)
    }

    private func greet(_ context: ChannelHandlerContext) {
        welcomeTimer = context.eventLoop.assumeIsolated().scheduleTask(in: welcomeTime) { [weak self] in
            self?.close(FlotillaError(.unreachable, "connected, but no welcome came in time"))
        }
        var buffer = ByteBuffer()
        buffer.writeFrame(.hello) { hello.encode(into: &$0) }
        write(buffer)
        flush()
    }

    private func receiveWelcome(_ header: FrameHeader, _ body: ByteBuffer) throws(WireError) {
        var reader = WireReader(body)
        switch FrameType(rawValue: header.type) {
        case .welcome:
            let hello = try Hello(from: &reader)
            guard case .server(let node) = hello.role else {
                throw WireError(.malformed, "the welcome does not come from a node")
            }
            let tooOld = hello.lacksNodeFeatures ? Hello.refusal(ofOldNode: node.name) : nil
            if let reason = certifiedName?.refusal(of: hello.role) ?? tooOld {
                isRefused = true
                return close(FlotillaError(.unreachable, reason))
            }
            welcomeTimer?.cancel()
            self.node = node
            frames.limit = Limits.frameBytes
            delegate?.connection(self, welcomedBy: node)
        case .error:
            let error = try FlotillaError(from: &reader)
            isRefused = error.code == .forbidden
            close(error)
        default:
            throw WireError(.malformed, "frame type \(header.type) comes before the welcome")
        }
    }

    /// The name in the node's certificate, or `nil` if the connection is not encrypted.
    private var certifiedName: CertifiedName? {
        // The lookup throws if the pipeline has no TLS handler, which means that the connection is not encrypted.
        try? context?.pipeline.syncOperations.handler(type: TLSBoundary.self).name
    }

    private func report() {
        guard !isReported else { return }
        isReported = true
        welcomeTimer?.cancel()
        delegate?.connectionClosed(self, error: failure ?? FlotillaError(.unreachable, "the connection was closed"))
    }
}
