import NIOCore
import NIOHTTP1

/// Decides whether an HTTP/1 connection can take another request (RFC 9112, section 9.3). If the connection cannot, the
/// last response has `Connection: close`, further input is discarded, and the connection is closed.
final class HTTP1Persistence: ChannelDuplexHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias OutboundIn = HTTPServerResponsePart
    typealias OutboundOut = HTTPServerResponsePart

    /// The properties of a request that determine how its response is framed.
    private struct Framing {
        var isHTTP10 = false
        var omitsBody = false
    }

    private enum Phase {
        case acceptingRequests
        /// No further requests are accepted, but pending responses are still written.
        case draining
        /// The last response is complete, and the connection is being closed.
        case closing
    }

    /// How long a client may continue to send after the last response.
    private static let lingerTime = TimeAmount.seconds(30)
    /// How long a server that shuts down waits for a request that may be in transit.
    private static let shutdownGrace = TimeAmount.seconds(1)

    private let input = HTTP1InputLimit()
    private let onError: (any Error) -> Void
    private var phase = Phase.acceptingRequests
    private var unanswered = CircularBuffer<Framing>()
    private var isReadingBody = false
    private var isShuttingDown = false
    private var mayLinger = true
    /// Completes when the most recent complete response has been written to the socket.
    private var lastWrite: EventLoopFuture<Void>?

    private init(onError: @escaping (any Error) -> Void) { self.onError = onError }

    /// Adds the handler to a pipeline that has a response encoder, followed by a request decoder.
    static func add(to pipeline: ChannelPipeline.SynchronousOperations, onError: @escaping (any Error) -> Void) throws {
        let decoder = try pipeline.handler(type: ByteToMessageHandler<HTTPRequestDecoder>.self)
        let handler = HTTP1Persistence(onError: onError)
        try pipeline.addHandler(handler.input, position: .before(decoder))
        try pipeline.addHandler(handler, position: .after(decoder))
    }

    // MARK: Requests

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !input.isDiscarding else { return }
        input.noteProgress()
        switch unwrapInboundIn(data) {
        case .head(let head):
            isReadingBody = true
            unanswered.append(Framing(isHTTP10: head.version == .http1_0, omitsBody: head.method == .HEAD))
            if isShuttingDown || !head.allowsNextRequest { refuseFurtherRequests() }
        case .body: break
        case .end:
            isReadingBody = false
            if phase == .draining { input.discardFurtherInput() }
        }
        context.fireChannelRead(data)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if error is HTTPParserError {
            // Ignore parser errors in input that follows the last request, so that they do not abort the last response.
            guard !input.isDiscarding else { return }
            // If the parser error is in a request's headers and not in its body, expect one more response, because the
            // application responds to the malformed request with status 400.
            if !exchange(&isReadingBody, with: false) { unanswered.append(Framing()) }
            refuseFurtherRequests()
        }
        onError(error)
        context.fireErrorCaught(error)
        closeIfDrained(context)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard event is ChannelShouldQuiesceEvent else { return context.fireUserInboundEventTriggered(event) }
        isShuttingDown = true
        schedule(in: Self.shutdownGrace, context) { [self] in
            mayLinger = false
            refuseFurtherRequests()
            if unanswered.isEmpty { closeAfterLastWrite(context) }
        }
    }

    private func refuseFurtherRequests() {
        if phase == .acceptingRequests { phase = .draining }
        if !isReadingBody { input.discardFurtherInput() }
    }

    // MARK: Responses

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        guard let request = unanswered.first else {
            promise?.fail(ChannelError.outputClosed)
            return
        }
        switch unwrapOutboundIn(data) {
        case .head(let head) where head.status.code >= 200:
            context.write(wrapOutboundOut(.head(prepare(head, for: request))), promise: promise)
        // Drop informational responses to HTTP/1.0 clients, which do not support them, and the body of a response to
        // HEAD.
        case .head where request.isHTTP10, .body where request.omitsBody: promise?.succeed()
        case .head, .body: context.write(data, promise: promise)
        case .end:
            let written = promise ?? context.eventLoop.makePromise()
            lastWrite = written.futureResult
            unanswered.removeFirst()
            context.write(data, promise: written)
            closeIfDrained(context)
        }
    }

    private func prepare(_ response: HTTPResponseHead, for request: Framing) -> HTTPResponseHead {
        var response = response
        if isShuttingDown || !response.isKeepAlive { refuseFurtherRequests() }
        guard phase == .draining, unanswered.count == 1 else { return response }
        response.headers.replaceOrAdd(name: "Connection", value: "close")
        // HTTP/1.0 has no chunked encoding, so a body of unknown length is terminated by closing the connection.
        if request.isHTTP10, !response.headers.contains(name: "Content-Length") { response.version = .http1_0 }
        return response
    }

    // MARK: Closing

    /// Closes the connection after the last write if the application closes only the output, which means that it will
    /// write no more responses. Other close modes are passed through.
    func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        guard mode == .output else { return context.close(mode: mode, promise: promise) }
        context.channel.closeFuture.cascade(to: promise)
        unanswered.removeAll()
        refuseFurtherRequests()
        closeIfDrained(context)
    }

    private func closeIfDrained(_ context: ChannelHandlerContext) {
        if phase == .draining, unanswered.isEmpty { closeAfterLastWrite(context) }
    }

    /// Closes the output first (RFC 9112, section 9.6). Closing a socket with unread input resets the connection, and the
    /// client could lose the response.
    private func closeAfterLastWrite(_ context: ChannelHandlerContext) {
        phase = .closing
        input.discardFurtherInput()
        context.read()
        (lastWrite ?? context.eventLoop.makeSucceededVoidFuture()).assumeIsolated().whenComplete { [self] _ in
            guard mayLinger else { return context.close(promise: nil) }
            schedule(in: Self.lingerTime, context) { context.close(promise: nil) }
            context.close(mode: .output, promise: nil)
        }
    }

    /// Runs an action after a delay, unless the connection is closed first.
    private func schedule(in delay: TimeAmount, _ context: ChannelHandlerContext, _ action: @escaping () -> Void) {
        let timer = context.eventLoop.assumeIsolated().scheduleTask(in: delay, action)
        context.channel.closeFuture.whenComplete { _ in timer.cancel() }
    }
}

extension HTTPRequestHead {
    /// Whether the connection can be reused after this request. That excludes `CONNECT` and `Upgrade` requests, because
    /// the decoder parses nothing after them even if the server declines the protocol switch.
    fileprivate var allowsNextRequest: Bool {
        isKeepAlive && version != .http1_0 && method != .CONNECT && !headers.contains(name: "Upgrade")
    }
}
