import Flotilla
import NIOCore
import NIOHPACK
import NIOHTTP2

/// Serves gRPC on the frames of one HTTP/2 connection. A channel for each stream would cost more than the call itself.
final class GRPCConnection: ChannelInboundHandler {
    typealias InboundIn = HTTP2Frame
    typealias OutboundOut = HTTP2Frame

    /// A stream, until HTTP/2 has sent all of it.
    private final class Stream {
        let method: Method
        let memory: Reservation
        var requests: RequestStream?
        var request: Encoded?
        var partial = ByteBuffer()
        var bytesSinceWindowUpdate = 0
        var task: Task<Void, Never>?
        var hasHead = false
        var isAnswered = false

        init(_ method: Method, _ memory: Reservation) { (self.method, self.memory) = (method, memory) }
    }

    /// Reservations bound the memory, so windows are refilled as soon as half is used.
    private static let windowBytes = 4 << 20

    private let caller: EtcdClient
    private let executor: LoopExecutor
    private var context: ChannelHandlerContext?
    private var streams: [HTTP2StreamID: Stream] = [:]
    private var lastStream = HTTP2StreamID.rootStream
    private var isFlushPlanned = false
    private var isStopping = false

    private init(_ caller: EtcdClient, on loop: any EventLoop) {
        (self.caller, executor) = (caller, LoopExecutor(loop))
    }

    static func add(to channel: any Channel, for caller: EtcdClient) throws {
        var connection = NIOHTTP2Handler.ConnectionConfiguration()
        connection.initialSettings = [
            HTTP2Setting(parameter: .maxConcurrentStreams, value: 16_384),
            HTTP2Setting(parameter: .initialWindowSize, value: windowBytes),
            HTTP2Setting(parameter: .maxHeaderListSize, value: 16 << 10),
        ]
        // These checks protect proxies. The gateway passes no header on, and messages have their own lengths.
        (connection.headerBlockValidation, connection.contentLengthValidation) = (.disabled, .disabled)
        // Go's client pings after each answer, and may cancel all its calls at once. The default limits would disconnect it.
        var stream = NIOHTTP2Handler.StreamConfiguration()
        connection.controlFrameRateLimit.windowLength = .milliseconds(1)
        connection.maximumConnectionGlitches = .max
        stream.streamResetFrameRateLimit.windowLength = .zero
        stream.streamErrorRateLimit.windowLength = .zero
        try channel.pipeline.syncOperations.addHandlers(
            WriteJoiner(),
            NIOHTTP2Handler(mode: .server, connectionConfiguration: connection, streamConfiguration: stream),
            GRPCConnection(caller, on: channel.eventLoop))
    }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        write(.windowUpdate(windowSizeIncrement: Self.windowBytes), to: .rootStream)
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
        for stream in exchange(&streams, with: [:]).values { stream.task?.cancel() }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        switch error {
        // A frame has crossed the end of its stream. The other streams go on.
        case is NIOHTTP2Errors.StreamError, is NIOHTTP2Errors.StreamClosed, is NIOHTTP2Errors.BadStreamStateTransition:
            break
        default: context.close(promise: nil)
        }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        // Each call has five events, and a cast that fails is slow.
        let kind = type(of: event)
        if kind == NIOHTTP2WindowUpdatedEvent.self, let update = event as? NIOHTTP2WindowUpdatedEvent {
            guard update.streamID == .rootStream, let size = update.inboundWindowSize, size < Self.windowBytes / 2
            else { return }
            write(.windowUpdate(windowSizeIncrement: Self.windowBytes - size), to: .rootStream)
        } else if kind == StreamClosedEvent.self, let closed = event as? StreamClosedEvent {
            streams.removeValue(forKey: closed.streamID)?.task?.cancel()
            if isStopping { planFlush() }
        } else if kind == ChannelShouldQuiesceEvent.self {
            isStopping = true
            write(.goAway(lastStreamID: lastStream, errorCode: .noError, opaqueData: nil), to: .rootStream)
        }
    }

    // MARK: Requests

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let frame = unwrapInboundIn(data)
        do {
            switch frame.payload {
            case .headers(let head):
                if frame.streamID > lastStream { try open(frame.streamID, head.headers, on: context.eventLoop) }
                if head.endStream { try receive(ByteBuffer(), isLast: true, frame.streamID, on: context.eventLoop) }
            case .data(let body):
                guard case .byteBuffer(let bytes) = body.data else { return }
                streams[frame.streamID]?.bytesSinceWindowUpdate +=
                    bytes.readableBytes + (body.paddingBytes.map { $0 + 1 } ?? 0)
                try receive(bytes, isLast: body.endStream, frame.streamID, on: context.eventLoop)
            default: break
            }
        } catch {
            guard let stream = streams[frame.streamID] else {
                return writeEnd(of: frame.streamID, with: EtcdError(error), hasHead: false)
            }
            stream.task?.cancel()
            finish(frame.streamID, with: EtcdError(error))
        }
    }

    private func open(_ id: HTTP2StreamID, _ headers: HPACKHeaders, on loop: any EventLoop) throws {
        lastStream = id
        let isGRPC = headers.first(name: "content-type")?.utf8.starts(with: "application/grpc".utf8) == true
        guard isGRPC, !headers.contains(name: "origin") else {
            return write(.headers(.init(headers: [":status": isGRPC ? "403" : "415"], endStream: true)), to: id)
        }
        let method = try Method.at(grpcPath: headers.first(name: ":path") ?? "")
        let memory = try Reservation(of: caller.tenant.meter)
        let stream = Stream(method, memory)
        streams[id] = stream
        guard method.isStream else { return }
        let requests = RequestStream(needsLeader: headers.first(name: "hasleader") == "true", memory: memory)
        stream.requests = requests
        let sent = Signal()
        start(stream, id, on: loop) { [caller] connection in
            try await caller.serve(requests, of: method, memory: memory) { answers in
                let promise = loop.makePromise(of: Void.self)
                // If the write fails, the stream has ended, and that cancels this task.
                promise.futureResult.whenSuccess(sent.raise)
                connection.value.send(answers, to: id, promise: promise)
                guard await sent.wait() else { throw CancellationError() }
            }
        }
    }

    private func receive(_ bytes: ByteBuffer, isLast: Bool, _ id: HTTP2StreamID, on loop: any EventLoop) throws {
        guard let stream = streams[id], !stream.isAnswered else { return }
        try stream.memory.add(bytes.readableBytes)
        stream.partial.writeImmutableBuffer(bytes)
        while let message = try stream.partial.readGRPCMessage() {
            if let requests = stream.requests {
                stream.memory.remove(ByteBuffer.grpcPrefixBytes + message.count)
                try requests.append(message)
            } else if exchange(&stream.request, with: message) != nil {
                throw EtcdError(.invalidArgument, "\(stream.method.name) takes only one request")
            }
        }
        if stream.partial.readableBytes == 0 {
            stream.partial = ByteBuffer()
        } else {
            stream.partial.discardReadBytes()
        }
        if isLast { return try receiveEnd(of: stream, id, on: loop) }
        guard stream.bytesSinceWindowUpdate > Self.windowBytes / 2 else { return }
        write(.windowUpdate(windowSizeIncrement: exchange(&stream.bytesSinceWindowUpdate, with: 0)), to: id)
    }

    private func receiveEnd(of stream: Stream, _ id: HTTP2StreamID, on loop: any EventLoop) throws {
        guard stream.partial.readableBytes == 0 else { throw EtcdError(.invalidArgument, "the request is cut off") }
        if let requests = stream.requests { return requests.finish() }
        guard let request = stream.request.take() else { throw EtcdError(.invalidArgument, "the call has no request") }
        start(stream, id, on: loop) { [caller, method = stream.method, memory = stream.memory] connection in
            let answer = try await caller.answer(request, to: method, memory: memory)
            connection.value.send([answer], to: id, promise: nil)
        }
    }

    private func start(
        _ stream: Stream, _ id: HTTP2StreamID, on loop: any EventLoop,
        _ call: @escaping @Sendable (NIOLoopBound<GRPCConnection>) async throws -> Void
    ) {
        let connection = NIOLoopBound(self, eventLoop: loop)
        stream.task = Task(executorPreference: executor) {
            do {
                try await call(connection)
                connection.value.finish(id, with: nil)
            } catch { connection.value.finish(id, with: EtcdError(error)) }
        }
    }

    // MARK: Answers

    private func send(_ messages: [Encoded], to id: HTTP2StreamID, promise: EventLoopPromise<Void>?) {
        guard let stream = streams[id], !stream.isAnswered else {
            promise?.fail(CancellationError())
            return
        }
        if !exchange(&stream.hasHead, with: true) { write(.headers(.init(headers: .grpcHead)), to: id) }
        write(.data(.init(data: .byteBuffer(ByteBuffer(grpcMessages: messages)))), to: id, promise: promise)
    }

    private func finish(_ id: HTTP2StreamID, with error: EtcdError?) {
        guard let stream = streams[id] else { return caller.tenant.meter.noteEnd(with: EtcdError(CancellationError())) }
        guard !exchange(&stream.isAnswered, with: true) else { return }
        stream.task = nil
        writeEnd(of: id, with: error, hasHead: stream.hasHead)
    }

    private func writeEnd(of id: HTTP2StreamID, with error: EtcdError?, hasHead: Bool) {
        caller.tenant.meter.noteEnd(with: error)
        var headers = HPACKHeaders.grpcTrailers(for: error)
        if !hasHead { headers.add(contentsOf: exchange(&headers, with: .grpcHead)) }
        write(.headers(.init(headers: headers, endStream: true)), to: id)
    }

    private func write(_ payload: HTTP2Frame.FramePayload, to id: HTTP2StreamID, promise: EventLoopPromise<Void>? = nil)
    {
        context?.write(wrapOutboundOut(HTTP2Frame(streamID: id, payload: payload)), promise: promise)
        planFlush()
    }

    /// The answers of one batch of commands leave in one write.
    private func planFlush() {
        guard !exchange(&isFlushPlanned, with: true) else { return }
        context?.eventLoop.assumeIsolated().execute { [self] in
            isFlushPlanned = false
            context?.flush()
            if isStopping, streams.isEmpty { context?.close(promise: nil) }
        }
    }
}
