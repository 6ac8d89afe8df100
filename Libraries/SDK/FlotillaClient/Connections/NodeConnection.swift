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

/// One connection to a node, from hello to close. Only used on the client's event loop.
///
/// A host name may have several addresses. The system tries each over a channel of its own, so this handler is added to
/// several channels. The connection uses the first one that opens.
final class NodeConnection: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// Identifies the connection within the client.
    let number: Int
    /// The address that was dialled.
    let address: NodeAddress
    private let clientNumber: UInt64
    private let welcomeTime: TimeAmount
    private weak var delegate: (any NodeConnectionDelegate)?
    /// The channel in use; `nil` until one is open.
    private var context: ChannelHandlerContext?
    private var frames = FrameAccumulator(limit: Limits.frameBytesBeforeHello)
    /// Short frames that are not written to the channel yet.
    private var gathered = ByteBuffer()
    private static let gatheredBytes = 32 << 10
    private var welcomeTimer: Scheduled<Void>?
    private var failure: FlotillaError?
    /// Whether one of the two sides does not allow the connection.
    private(set) var isRefused = false
    private var isReported = false
    /// The node at the other end; `nil` before its welcome.
    private(set) var node: Hello.Node?
    /// The requests that are not answered yet, by correlation.
    var requests: [UInt64: PendingRequest] = [:]
    private var nextCorrelation: UInt64 = 1
    var watch = ConnectionWatch()
    private(set) var writtenBytes = 0
    /// How many bytes the socket had taken at the last tick; `nil` if it had taken all.
    private var takenBytes: Int?

    init(
        number: Int, address: NodeAddress, clientNumber: UInt64, welcomeTime: TimeAmount,
        delegate: any NodeConnectionDelegate
    ) {
        self.number = number
        self.address = address
        self.clientNumber = clientNumber
        self.welcomeTime = welcomeTime
        self.delegate = delegate
    }

    var hasRequestWithDeadline: Bool { requests.values.contains { $0.deadline < .distantFuture } }

    /// Whether the connection can take more data without piling it up in memory.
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

    /// Counts it as a sign of life if the socket has taken bytes that had to wait.
    func noteUploadProgress() {
        // Options fail only on a channel that is closing.
        let waiting = (try? context?.channel.syncOptions?.getOption(.bufferedWritableBytes)) ?? 0
        if let takenBytes, writtenBytes - waiting > takenBytes { watch.heard() }
        takenBytes = waiting > 0 ? writtenBytes - waiting : nil
    }

    /// Sends a request, and remembers it until it is answered.
    func send(_ pending: PendingRequest) {
        if let expected = pending.node, let found = node?.name, found != expected {
            // Another node has this address by now. The request could do harm there, such as deleting a server.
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

    /// Called if the connection could not be encrypted, or one side does not accept the certificate of the other.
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
        // In TLS 1.3 a node looks at the client's certificate only when the connection is open here.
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

    /// Uses a channel that has opened, unless there is one already or the connection was given up.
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
        buffer.writeFrame(.hello) {
            Hello(role: .client(clientNumber), features: Hello.clientFeatures).encode(into: &$0)
        }
        write(buffer)
        flush()
    }

    private func receiveWelcome(_ header: FrameHeader, _ body: ByteBuffer) throws(WireError) {
        var reader = WireReader(body)
        switch FrameType(rawValue: header.type) {
        case .welcome:
            let role = try Hello(from: &reader).role
            guard case .server(let node) = role else {
                throw WireError(.malformed, "the welcome does not come from a node")
            }
            if let reason = certifiedName?.refusal(of: role) {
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

    /// Whom the certificate of the node names; `nil` if the connection is not encrypted.
    private var certifiedName: CertifiedName? {
        // It throws where there is no such handler.
        try? context?.pipeline.syncOperations.handler(type: TLSBoundary.self).name
    }

    private func report() {
        guard !isReported else { return }
        isReported = true
        welcomeTimer?.cancel()
        delegate?.connectionClosed(self, error: failure ?? FlotillaError(.unreachable, "the connection was closed"))
    }
}
