import FlotillaServing
import Foundation
import NIOCore
import NIOHTTP1

/// Serves the HTTP requests of one connection, one at a time.
final class Responder: ChannelDuplexHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias OutboundIn = Never
    typealias OutboundOut = HTTPServerResponsePart

    /// A request whose body is being read.
    private struct Request {
        let head: HTTPRequestHead
        let target: String
        let signature: Signature?
        /// The key that must have signed the request, or `nil` if the gateway has no keys.
        let key: AccessKeys.Key?
        let memory: Reservation
        var body: ByteBuffer?
    }

    /// JSON escapes can make a message of 1 MiB six times as long.
    fileprivate static let bodyBytesMax = 8 << 20
    /// The gateway can't parse the query protocol, and its clients can't parse JSON.
    private static let queryProtocolError = """
        <?xml version="1.0"?><ErrorResponse xmlns="http://queue.amazonaws.com/doc/2012-11-05/"><Error>\
        <Type>Sender</Type><Code>AWS.SimpleQueueService.UnsupportedOperation</Code><Message>This is Flotilla's SQS \
        gateway, which supports only the JSON protocol. Upgrade your AWS SDK to a version from 2024 or later.\
        </Message></Error></ErrorResponse>

        """

    private let gateway: Gateway
    private let connection: Connection
    private let executor: LoopExecutor
    private var signatures = SignatureChecker()
    private var request: Request?
    private var startedAt = NIODeadline.now()
    /// Whether a request is being performed, or its response is being written.
    private var isBusy = false
    /// The input that has arrived while the connection was busy. `nil` stands for malformed input.
    private var backlog = CircularBuffer<HTTPServerRequestPart?>()

    init(gateway: Gateway, connection: Connection) {
        (self.gateway, self.connection, executor) = (gateway, connection, LoopExecutor(connection.channel.eventLoop))
    }

    // MARK: Requests

    func channelRead(context: ChannelHandlerContext, data: NIOAny) { enqueue(unwrapInboundIn(data), context) }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if error is HTTPParserError { enqueue(nil, context) } else { context.close(promise: nil) }
    }

    func channelInactive(context: ChannelHandlerContext) {
        request = nil
        backlog.removeAll()
    }

    /// Keeps reading while a request runs, to notice a disconnection, but not once further requests are waiting.
    func read(context: ChannelHandlerContext) { if backlog.isEmpty { context.read() } }

    private func enqueue(_ part: HTTPServerRequestPart?, _ context: ChannelHandlerContext) {
        if isBusy || !backlog.isEmpty { backlog.append(part) } else { handle(part, context) }
    }

    private func handle(_ part: HTTPServerRequestPart?, _ context: ChannelHandlerContext) {
        do {
            switch part {
            case .head(let head): try begin(head, context)
            case .body(let bytes):
                try request?.memory.cover(request: (request?.body?.readableBytes ?? 0) + bytes.readableBytes)
                request?.body.setOrWriteImmutableBuffer(bytes)
            case .end: if let request = request.take() { try perform(request, context) }
            case nil: throw SQSError(.serialization, "The request is not valid HTTP.")
            }
        } catch {
            request = nil
            // The client is not authenticated, or may be sending a body that the gateway does not want.
            respond(with: .failure(SQSError(error)), to: nil, closing: true, context)
        }
    }

    private func begin(_ head: HTTPRequestHead, _ context: ChannelHandlerContext) throws {
        startedAt = .now()
        guard head.method == .POST, let target = head.headers.first(name: "x-amz-target") else {
            let isProbe = head.method == .GET && head.uri == "/healthz"
            let headers: HTTPHeaders = ["Content-Type": isProbe ? "text/plain" : "text/xml", "Connection": "close"]
            let body = ByteBuffer(string: isProbe ? "ok\n" : Self.queryProtocolError)
            return write(isProbe ? .ok : .badRequest, headers, body, context)
        }
        guard !head.headers.contains(name: "origin") else {
            throw SQSError(.accessDenied, "The request has an Origin header. Web pages must not use this gateway.")
        }
        let (header, keys) = (head.headers.first(name: "authorization"), gateway.security.keys)
        // Without keys, any credentials are accepted, and only their region is of interest.
        let signature = keys == nil ? try? signatures.read(header) : try signatures.read(header)
        let key = signature.flatMap { keys?[$0.credential.keyID] }
        guard keys == nil || key != nil else {
            throw SQSError(.invalidClientTokenId, "The access key ID is not in the gateway's key file.")
        }
        let memory = Reservation(in: gateway.memory, for: key?.tenant ?? .default, on: context.channel)
        try memory.cover(request: head.headers.first(name: "content-length").map { Int($0) ?? .max } ?? 0)
        request = Request(head: head, target: target, signature: signature, key: key, memory: memory)
        if head.headers.first(name: "expect")?.lowercased() == "100-continue" {
            context.writeAndFlush(wrapOutboundOut(.head(.init(version: .http1_1, status: .continue))), promise: nil)
        }
    }

    private func perform(_ request: Request, _ context: ChannelHandlerContext) throws {
        let (body, tenant) = (request.body ?? ByteBuffer(), request.key?.tenant ?? .default)
        if let signature = request.signature, let key = request.key {
            try signatures.verify(signature, of: request.head, body: body, secret: key.secret, at: .now)
        }
        guard gateway.connections.assign(connection, to: tenant) else {
            throw SQSError(.serviceUnavailable, "The tenant has reached the gateway's limit connections-max.")
        }
        guard let action = Action(target: request.target) else {
            throw SQSError(.invalidAction, "The action \(quoting: request.target) is not valid.")
        }
        let caller = Call.Caller(
            tenant: try gateway.tenants.tenant(named: tenant), host: request.head.headers.first(name: "host") ?? "",
            region: request.signature?.credential.region ?? "us-east-1", connection: connection, memory: request.memory)
        isBusy = true
        let response = context.eventLoop.makePromise(of: ByteBuffer.self)
        response.futureResult.assumeIsolated().whenComplete { [self] in
            respond(with: $0.mapError(SQSError.init), to: action, holding: caller.memory, context)
        }
        // A large request runs outside the event loop, so that its conversion does not delay other connections. The
        // task is never cancelled, so that a receive can return the messages of a client that has disconnected.
        Task(executorPreference: caller.memory.isEmpty ? executor : nil) {
            do { response.succeed(try await Call(caller, Parameters(json: body)).perform(action).encoded) } catch {
                response.fail(error)
            }
        }
    }

    // MARK: Responses

    private func respond(
        with result: Result<ByteBuffer, SQSError>, to action: Action?, holding memory: Reservation? = nil,
        closing: Bool = false, _ context: ChannelHandlerContext
    ) {
        var headers: HTTPHeaders = [
            "Content-Type": "application/x-amz-json-1.0", "x-amzn-RequestId": gateway.meter.nextRequestID(),
        ]
        if closing { headers.add(name: "Connection", value: "close") }
        let (status, body): (HTTPResponseStatus, ByteBuffer)
        switch result {
        case .success(let json): (status, body) = (.ok, json)
        case .failure(let error):
            (status, body) = (error.kind.status, error.json.encoded)
            headers.add(name: "x-amzn-query-error", value: error.queryError)
            gateway.meter.log(error, of: action, on: context.eventLoop)
        }
        gateway.meter.count(status, duration: action == nil || action == .receiveMessage ? nil : .now() - startedAt)
        write(status, headers, body, holding: memory, context)
    }

    /// Writes a response. The memory stays reserved, and the next request waits, until the socket has taken it.
    private func write(
        _ status: HTTPResponseStatus, _ headers: consuming HTTPHeaders, _ body: ByteBuffer,
        holding memory: Reservation? = nil, _ context: ChannelHandlerContext
    ) {
        isBusy = true
        headers.add(name: "Content-Length", value: String(body.readableBytes))
        context.write(wrapOutboundOut(.head(.init(version: .http1_1, status: status, headers: headers))), promise: nil)
        context.write(wrapOutboundOut(.body(.byteBuffer(body))), promise: nil)
        context.writeAndFlush(wrapOutboundOut(.end(nil))).assumeIsolated().whenComplete { [self] _ in
            memory?.release()
            isBusy = false
            if !backlog.isEmpty { context.eventLoop.assumeIsolated().execute { self.workOffBacklog(context) } }
        }
    }

    private func workOffBacklog(_ context: ChannelHandlerContext) {
        while !isBusy, let part = backlog.popFirst() { handle(part, context) }
        read(context: context)
    }
}

extension Reservation {
    fileprivate func cover(request bytes: Int) throws(SQSError) {
        guard bytes <= Responder.bodyBytesMax else {
            throw SQSError(.invalidParameterValue, "A request must not be longer than \(Responder.bodyBytesMax) bytes.")
        }
        try cover(bytes)
    }
}
