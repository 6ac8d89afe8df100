import Flotilla
import NIOCore
import NIOHPACK
import NIOHTTP2

/// Serves gRPC on the frames of one HTTP/2 connection. A channel for each stream would cost more than the call itself.
final class GRPCConnection: ChannelInboundHandler {
    typealias InboundIn = HTTP2Frame
    typealias OutboundOut = HTTP2Frame

    private static let windowBytes = NIOHTTP2Handler.windowBytes

    private let connection: AcceptedConnection
    private let caller: EtcdClient
    private let loop: any EventLoop
    private let executor: LoopExecutor
    private let joiner = WriteJoiner()
    private let verdict = HTTP2Verdict()
    private var context: ChannelHandlerContext?
    private var streams: [HTTP2StreamID: GRPCStream] = [:]
    private var lastStream = HTTP2StreamID.rootStream
    /// Frames are written and flushed in one go. If the socket drained in between, the library would send data before its headers.
    private var unsent: [(frame: HTTP2Frame, promise: EventLoopPromise<Void>?)] = []
    private var isFlushPlanned = false
    private var isRefilling = false
    private var lastFlush = NIODeadline.distantPast
    /// One timer serves the deadlines of all calls.
    private var timer: (time: NIODeadline, task: Scheduled<Void>)?
    private var stop = GracefulStop()

    private init(_ connection: AcceptedConnection, _ caller: EtcdClient) {
        (self.connection, self.caller, loop) = (connection, caller, connection.channel.eventLoop)
        executor = LoopExecutor(loop)
    }

    static func add(to connection: AcceptedConnection, for caller: EtcdClient) throws {
        let handler = GRPCConnection(connection, caller)
        try connection.channel.pipeline.syncOperations.addHandlers(
            handler.joiner, NIOHTTP2Handler.forGRPC(reportingTo: handler.verdict), handler)
    }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        refillWindow()
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
        timer.take()?.task.cancel()
        for id in Array(streams.keys) { forget(id) }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if verdict.endsConnection(error) { connection.close(after: error) }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        // Each call has five events, and a cast that fails is slow.
        let kind = type(of: event)
        if kind == NIOHTTP2WindowUpdatedEvent.self, let update = event as? NIOHTTP2WindowUpdatedEvent {
            guard update.streamID == .rootStream, let size = update.inboundWindowSize else { return }
            if size < Self.windowBytes / 2 { refillWindow() } else { isRefilling = false }
        } else if kind == StreamClosedEvent.self, let closed = event as? StreamClosedEvent {
            forget(closed.streamID)
        } else if kind == ChannelShouldQuiesceEvent.self {
            beginToStop()
        }
    }

    /// The window stays small until the update is sent, so one update at a time is enough.
    private func refillWindow() {
        guard !exchange(&isRefilling, with: true) else { return }
        write(.windowUpdate(windowSizeIncrement: Self.windowBytes), to: .rootStream)
    }

    private func beginToStop() {
        stop.begin()
        planFlush()
        // A recent answer may still be on its way. If the client sent a frame after the close, the reset would drop it.
        let idleAt = max(loop.now + .seconds(1), lastFlush + .seconds(6))
        loop.assumeIsolated().scheduleTask(deadline: idleAt) { [self, wasIdle = streams.isEmpty, last = lastStream] in
            guard wasIdle, lastStream == last, connection.channel.isWritable else { return }
            stop.endIdle(lastStream: last)
            planFlush()
        }
    }

    // MARK: Requests

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let frame = unwrapInboundIn(data)
        do {
            switch frame.payload {
            case .headers(let head):
                // After the last GOAWAY, the client knows that new calls are not served.
                if frame.streamID > lastStream, stop.takesCalls { try open(frame.streamID, head.headers) }
                if head.endStream { try receive(ByteBuffer(), padding: 0, isLast: true, frame.streamID) }
            case .data(let body):
                guard case .byteBuffer(let bytes) = body.data else { return }
                try receive(
                    bytes, padding: body.paddingBytes.map { $0 + 1 } ?? 0, isLast: body.endStream, frame.streamID)
            case .ping(_, ack: true):
                stop.receivePong(lastStream: lastStream)
                planFlush()
            default: break
            }
        } catch {
            guard streams[frame.streamID] == nil else { return abort(frame.streamID, with: EtcdError(error)) }
            caller.tenant.meter.noteEnd(with: EtcdError(error))
            writeEnd(of: frame.streamID, with: EtcdError(error), hasSentHeaders: false)
        }
    }

    private func open(_ id: HTTP2StreamID, _ headers: HPACKHeaders) throws {
        lastStream = id
        let fields = GRPCRequestFields(headers)
        if let status = fields.refusingStatus {
            return write(.headers(.init(headers: [":status": status], endStream: true)), to: id)
        }
        let (head, memory) = (try fields.head(), try Reservation(of: caller.tenant.meter))
        let stream = GRPCStream(head, memory: memory)
        streams[id] = stream
        checkDeadlines(at: head.deadline)
        guard let requests = stream.requests else { return }
        let sent = Signal()
        start(stream, id) { [caller, loop] connection in
            try await caller.serve(requests, of: head, memory: memory) { answers in
                let promise = loop.makePromise(of: Void.self)
                // If the write fails, the stream has ended, and that cancels this task.
                promise.futureResult.whenSuccess(sent.raise)
                connection.value.send(answers, to: id, promise: promise)
                guard await sent.wait() else { throw CancellationError() }
            }
        }
    }

    private func receive(_ bytes: ByteBuffer, padding: Int, isLast: Bool, _ id: HTTP2StreamID) throws {
        guard let stream = streams[id], !stream.isAnswered else { return }
        try stream.receive(bytes, within: caller.tenant.settings.limits)
        guard isLast else {
            stream.bytesSinceWindowUpdate += bytes.readableBytes + padding
            guard stream.bytesSinceWindowUpdate > Self.windowBytes / 2 else { return }
            return write(.windowUpdate(windowSizeIncrement: exchange(&stream.bytesSinceWindowUpdate, with: 0)), to: id)
        }
        guard let request = try stream.receiveEnd() else { return }
        start(stream, id) { [caller, head = stream.head, memory = stream.memory] connection in
            let answer = try await caller.answer(request, to: head, memory: memory)
            connection.value.send([answer], to: id, promise: nil)
        }
    }

    private func start(
        _ stream: GRPCStream, _ id: HTTP2StreamID,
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

    // MARK: Ends of calls

    private func checkDeadlines(at time: NIODeadline) {
        guard time < timer?.time ?? .distantFuture else { return }
        timer?.task.cancel()
        timer = (time, loop.assumeIsolated().scheduleTask(deadline: time) { [self] in endLateCalls() })
    }

    private func endLateCalls() {
        timer = nil
        let now = loop.now
        var next = NIODeadline.distantFuture
        for (id, stream) in streams where !stream.isAnswered {
            if stream.head.deadline <= now {
                abort(id, with: .deadlineExceeded)
            } else {
                next = min(next, stream.head.deadline)
            }
        }
        // Each check looks at all streams.
        checkDeadlines(at: max(next, now + .milliseconds(20)))
    }

    private func abort(_ id: HTTP2StreamID, with error: EtcdError) {
        streams[id]?.task?.cancel()
        finish(id, with: error)
    }

    private func finish(_ id: HTTP2StreamID, with error: EtcdError?) {
        guard let stream = streams[id], !exchange(&stream.isAnswered, with: true) else { return }
        stream.task = nil
        caller.tenant.meter.noteEnd(with: error.map(stream.head.counted))
        writeEnd(of: id, with: error, hasSentHeaders: stream.hasSentHeaders)
    }

    private func forget(_ id: HTTP2StreamID) {
        guard let stream = streams.removeValue(forKey: id) else { return }
        if stop.isUnderWay { planFlush() }
        guard !stream.isAnswered else { return }
        stream.task?.cancel()
        caller.tenant.meter.noteEnd(with: stream.head.counted(.canceled))
    }

    // MARK: Answers

    private func send(_ messages: [Encoded], to id: HTTP2StreamID, promise: EventLoopPromise<Void>?) {
        guard let stream = streams[id], !stream.isAnswered else {
            promise?.fail(CancellationError())
            return
        }
        if !exchange(&stream.hasSentHeaders, with: true) { write(.headers(.init(headers: .grpcHead)), to: id) }
        write(.data(.init(data: .byteBuffer(ByteBuffer(grpcMessages: messages)))), to: id, promise: promise)
    }

    private func writeEnd(of id: HTTP2StreamID, with error: EtcdError?, hasSentHeaders: Bool) {
        var headers = HPACKHeaders.grpcTrailers(for: error)
        if !hasSentHeaders { headers.add(contentsOf: exchange(&headers, with: .grpcHead)) }
        // A client need not close its side of a stream, so the library may never report its end.
        let promise = streams[id]?.requests == nil ? nil : loop.makePromise(of: Void.self)
        promise?.futureResult.assumeIsolated().whenComplete { [self] _ in forget(id) }
        write(.headers(.init(headers: headers, endStream: true)), to: id, promise: promise)
    }

    private func write(_ payload: HTTP2Frame.FramePayload, to id: HTTP2StreamID, promise: EventLoopPromise<Void>? = nil)
    {
        unsent.append((HTTP2Frame(streamID: id, payload: payload), promise))
        planFlush()
    }

    /// The answers of one batch of commands leave in one write.
    private func planFlush() {
        if !exchange(&isFlushPlanned, with: true) { loop.assumeIsolated().execute { [self] in flush() } }
    }

    private func flush() {
        (isFlushPlanned, lastFlush) = (false, loop.now)
        for (frame, promise) in exchange(&unsent, with: []) {
            if let context {
                context.write(wrapOutboundOut(frame), promise: promise)
            } else {
                promise?.fail(CancellationError())
            }
        }
        context?.flush()
        guard stop.isUnderWay else { return }
        joiner.send(stop.takeFrames(hasCalls: !streams.isEmpty))
        if stop.isOver { context?.close(promise: nil) }
    }
}
