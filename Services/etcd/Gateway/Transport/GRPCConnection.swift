import Flotilla
import FlotillaServing
import Logging
import NIOCore
import NIOHPACK

/// Serves gRPC calls, JSON calls and HTTP pages such as `/metrics` on one HTTP/2 connection.
final class GRPCConnection: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// The maximum number of bytes that may be queued while the socket is not writable. Rejections and acknowledgements
    /// bypass backpressure, so a client that keeps provoking them without reading is disconnected.
    private static let unreadBytesMax = 4 << 20

    private let connection: AcceptedConnection
    private let caller: EtcdClient
    private let loop: any EventLoop
    private let executor: LoopExecutor
    private var context: ChannelHandlerContext?
    private var reader = HTTP2Reader()
    private var streams = GRPCStreams()
    private var stop = GracefulStop()
    private var lastStream: StreamID = 0
    private var lastStoppedUpload: StreamID = 0
    private var bytesSinceWindowUpdate = 0
    /// The number of bytes written to the channel since the socket stopped being writable.
    private var unreadBytes = 0
    private var hasReachedStreamLimit = false
    private var isFlushPlanned = false
    private var lastFlush = NIODeadline.distantPast
    /// A single timer for the earliest deadline among the connection's calls.
    private var timer: (time: NIODeadline, task: Scheduled<Void>)?
    /// The timer for the next check for streams whose client has stopped reading. Set only while watches are paused by
    /// backpressure.
    private var frozenCheck: Scheduled<Void>?

    init(_ connection: AcceptedConnection, for caller: EtcdClient) {
        (self.connection, self.caller, loop) = (connection, caller, connection.channel.eventLoop)
        executor = LoopExecutor(loop)
    }

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
        timer.take()?.task.cancel()
        frozenCheck.take()?.cancel()
        for id in Array(streams.open.keys) { forget(id) }
        streams = GRPCStreams()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { connection.close(after: error) }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        (streams.isSocketFull, unreadBytes) = (!context.channel.isWritable, 0)
        planFlush()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event is Backlog.PauseEvent { return planFrozenCheck() }
        guard event is ChannelShouldQuiesceEvent else { return }
        stop.begin(&streams.writer)
        planFlush()
        // Close an idle connection only some seconds after the last write. A recent response may still be in transit,
        // and a frame that the client sends after the close would cause a TCP reset that discards the response.
        let idleAt = max(loop.now + .seconds(1), lastFlush + .seconds(6))
        loop.assumeIsolated().scheduleTask(deadline: idleAt) {
            [self, wasIdle = streams.open.isEmpty, last = lastStream] in
            guard wasIdle, lastStream == last, !streams.isSocketFull else { return }
            stop.endIdle(lastStream: last, &streams.writer)
            flush()
        }
    }

    // MARK: Frames

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        reader.append(unwrapInboundIn(data))
        let tenant = caller.tenant
        tenant.processor.recordRequest(to: tenant)
        do {
            var frames = 0
            while let frame = try reader.next() {
                try handle(frame)
                frames += 1
                if frames.isMultiple(of: ProcessorSharing.batchFrames) { tenant.processor.endBatch(of: tenant) }
            }
            guard unreadBytes <= Self.unreadBytesMax else {
                throw HTTP2Error(.excessiveLoad, "the client keeps sending, and reads nothing")
            }
            planFlush()
        } catch {
            streams.writer.goAway(after: lastStream, (error as? HTTP2Error)?.code ?? .protocolError)
            flush()
            connection.close(after: error)
        }
    }

    private func handle(_ frame: HTTP2Frame) throws {
        switch frame {
        case .headers(let id, let headers, let isLast):
            // Ignore new streams after the final GOAWAY, which has told the client that they will not be served.
            if id > lastStream, stop.takesCalls { open(id, headers) }
            if isLast { receive(ByteBuffer(), counted: 0, isLast: true, id) }
        case .data(let id, let bytes, let counted, let isLast):
            refill(0, used: &bytesSinceWindowUpdate, adding: counted)
            receive(bytes, counted: counted, isLast: isLast, id)
            if !isLast { stopUploadIfEnded(id) }
        case .reset(let id): forget(id)
        case .settings(let window, let changesHeaderTable):
            streams.writer.acknowledgeSettings(changingHeaderTable: changesHeaderTable)
            if let window { try streams.setStreamWindow(to: window) }
        case .ping(let payload): streams.writer.ping(payload, .acknowledgement)
        case .pong: stop.receivePong(lastStream: lastStream, &streams.writer)
        case .windowUpdate(let id, let bytes): try streams.widen(id, by: bytes)
        }
    }

    /// Resets a stream whose response is complete, so that the client stops sending its request (RFC 9113, section
    /// 8.1). A request that ends with the current frame gets no reset, because curl 7 would discard the response.
    private func stopUploadIfEnded(_ id: StreamID) {
        guard id <= lastStream, streams.open[id] == nil, exchange(&lastStoppedUpload, with: id) != id else { return }
        streams.writer.reset(id, .noError)
    }

    private func refill(_ id: StreamID, used: inout Int, adding bytes: Int) {
        used += bytes
        if used > HTTP2Limits.window / 2 { streams.writer.windowUpdate(on: id, by: exchange(&used, with: 0)) }
    }

    // MARK: Requests

    private func open(_ id: StreamID, _ headers: RequestHeaders) {
        lastStream = id
        guard streams.open.count < HTTP2Limits.streams else { return streams.writer.reset(id, .refusedStream) }
        if streams.open.count == HTTP2Limits.streams - 1, !exchange(&hasReachedStreamLimit, with: true) {
            caller.tenant.logger.warning(
                "a connection has reached the limit of \(HTTP2Limits.streams) streams, so its further calls must wait",
                metadata: ["client": "\(connection.origin)"])
        }
        let fields = headers.grpc
        guard fields.isGRPC else { return openWebRequest(id, headers.all) }
        if let status = fields.refusingStatus {
            return streams.writer.headers(ByteBuffer(headers: [":status": status]), on: id, isLast: true)
        }
        do {
            let head = try fields.head()
            let stream = GRPCStream(id, head, memory: try Reservation(of: caller.tenant.meter))
            streams.add(stream)
            checkDeadlines(at: head.deadline)
            if let requests = stream.requests { serve(requests, of: head, on: stream) }
        } catch {
            caller.tenant.meter.noteEnd(of: nil, with: EtcdError(error))
            streams.writer.headers(.grpcTrailers(for: EtcdError(error), withHead: true), on: id, isLast: true)
        }
    }

    private func serve(_ requests: RequestStream, of head: CallHead, on stream: GRPCStream) {
        let (connection, sent) = (NIOLoopBound(self, eventLoop: loop), Signal())
        let task = Task(executorPreference: executor) {
            [caller, id = stream.id, memory = stream.memory] in
            var failure: EtcdError?
            do {
                try await caller.serve(requests, of: head, memory: memory) { answers in
                    // Queue the responses, and wait until the `sent` signal reports that they were written. If the
                    // stream has already closed, the signal never comes, but the wait ends because this task is
                    // cancelled.
                    connection.value.answer(id) { $0.add(answers, sent: sent) }
                    guard await sent.wait() else { throw CancellationError() }
                }
            } catch { failure = EtcdError(error) }
            connection.value.answer(id) { connection.value.end($0, with: failure) }
        }
        stream.running = .task(task)
    }

    /// Handles request data on a stream. Data for an unknown stream is ignored, because the client may have sent it
    /// before learning that the stream was closed.
    private func receive(_ bytes: ByteBuffer, counted: Int, isLast: Bool, _ id: StreamID) {
        guard let stream = streams.open[id] else { return }
        guard !exchange(&stream.isReceived, with: isLast) else { return reset(id, .streamClosed) }
        if !isLast { refill(id, used: &stream.bytesSinceWindowUpdate, adding: counted) }
        guard !stream.isAnswered else { return }
        guard let head = stream.head else { return receiveWebBody(bytes, isLast: isLast, on: stream) }
        do {
            try stream.receive(bytes, within: caller.tenant.settings.limits)
            guard isLast, let request = try stream.receiveEnd() else { return }
            let connection = NIOLoopBound(self, eventLoop: loop)
            stream.running = try caller.start(request, of: head, memory: stream.memory, on: executor) { result in
                // Hop to the connection's event loop if necessary. With `store-by-certificate`, the store's Flotilla
                // client can run on another event loop.
                guard !connection.eventLoop.inEventLoop else { return connection.value.finish(id, with: result) }
                connection.eventLoop.execute { connection.value.finish(id, with: result) }
            }
        } catch { abort(id, with: EtcdError(error)) }
    }

    // MARK: JSON calls and pages

    private func openWebRequest(_ id: StreamID, _ headers: HPACKHeaders) {
        do {
            let request = try WebRequest(headers, meter: caller.tenant.meter, openStreams: streams.open.count)
            streams.add(GRPCStream(id, request))
            guard request.expectsContinue else { return }
            streams.writer.headers(ByteBuffer(headers: [":status": "100"]), on: id, isLast: false)
        } catch {
            let error = EtcdError(error)
            caller.tenant.meter.noteEnd(of: nil, with: error)
            streams.writer.headers(ByteBuffer(headers: [":status": "\(error.code.httpStatus)"]), on: id, isLast: true)
        }
    }

    private func receiveWebBody(_ bytes: ByteBuffer, isLast: Bool, on stream: GRPCStream) {
        stream.web?.receive(bytes, within: caller.tenant.settings.limits)
        guard isLast, let request = stream.web else { return }
        let (connection, id) = (NIOLoopBound(self, eventLoop: loop), stream.id)
        let task = request.respond(with: JSONResponder(caller: caller)) { part in
            connection.eventLoop.execute { connection.value.send(part, on: id) }
        }
        stream.running = .task(task)
    }

    private func send(_ part: WebRequest.ResponsePart, on id: StreamID) {
        switch part {
        case .head(let block, let isStreaming): streams.open[id]?.beginWebResponse(block, isStreaming: isStreaming)
        case .body(let bytes, let sent): answer(id) { $0.add(body: bytes, sent: sent) }
        case .end: answer(id) { $0.endWebResponse() }
        case .failure: reset(id, .internalError)
        }
    }

    // MARK: Streams that are not being read

    private func planFrozenCheck() {
        guard frozenCheck == nil else { return }
        frozenCheck = loop.assumeIsolated().scheduleTask(in: .seconds(1)) { [self] in
            frozenCheck = nil
            guard caller.backlog.hasPausedWatches else { return }
            endFrozenStreams()
            planFrozenCheck()
        }
    }

    /// Fails the streams whose clients have stopped reading, so that the connection's other watches can resume. Behind
    /// a proxy, the streams of one connection belong to different clients.
    private func endFrozenStreams() {
        let frozen = streams.checkForFrozenStreams()
        guard !frozen.isEmpty else { return }
        caller.tenant.logger.warning(
            "ending streams that were not read for \(GRPCStreams.frozenSeconds) seconds and block other watches",
            metadata: ["streams": "\(frozen.count)", "client": "\(connection.origin)"])
        for stream in frozen {
            stream.discardUnsent()
            // Reset a JSON stream instead of sending an error, because its errors go in the body, which the exhausted
            // flow-control window blocks.
            if stream.web == nil { abort(stream.id, with: .frozen) } else { reset(stream.id, .internalError) }
        }
    }

    // MARK: Finishing calls

    private func checkDeadlines(at time: NIODeadline) {
        guard time < timer?.time ?? .distantFuture else { return }
        timer?.task.cancel()
        timer = (time, loop.assumeIsolated().scheduleTask(deadline: time) { [self] in endLateCalls() })
    }

    private func endLateCalls() {
        timer = nil
        let now = loop.now
        var next = NIODeadline.distantFuture
        for (id, stream) in streams.open where !stream.isAnswered {
            guard let deadline = stream.head?.deadline else { continue }
            if deadline <= now {
                abort(id, with: .deadlineExceeded)
            } else {
                next = min(next, deadline)
            }
        }
        // Leave at least 20 ms until the next check, because each check scans all streams.
        checkDeadlines(at: max(next, now + .milliseconds(20)))
    }

    private func abort(_ id: StreamID, with error: EtcdError) {
        streams.open[id]?.running?.cancel()
        finish(id, with: .failure(error))
    }

    private func finish(_ id: StreamID, with result: Result<ByteBuffer, any Error>) {
        answer(id) { stream in
            do { stream.add(try result.get()) } catch { return end(stream, with: EtcdError(error)) }
            end(stream, with: nil)
        }
    }

    private func end(_ stream: GRPCStream, with error: EtcdError?) {
        caller.tenant.meter.noteEnd(of: stream.head, with: error)
        stream.end(with: error)
    }

    private func reset(_ id: StreamID, _ code: HTTP2Error.Code) {
        guard streams.open[id] != nil else { return }
        streams.writer.reset(id, code)
        forget(id)
        planFlush()
    }

    private func forget(_ id: StreamID) {
        guard let stream = streams.remove(id), !stream.isAnswered else { return }
        stream.running?.cancel()
        // Count only gRPC calls here, because `JSONResponder` counts the other requests.
        if let head = stream.head { caller.tenant.meter.noteEnd(of: head, with: .canceled) }
    }

    // MARK: Sending

    private func answer(_ id: StreamID, _ add: (GRPCStream) -> Void) {
        guard let stream = streams.open[id], !stream.isAnswered else { return }
        add(stream)
        streams.send(stream)
        planFlush()
    }

    /// Schedules a flush for later in the event loop's current tick, so that the responses to one batch of commands are
    /// sent in a single write.
    private func planFlush() {
        guard streams.writer.byteCount > 0 || streams.canWrite || !stop.takesCalls,
            !exchange(&isFlushPlanned, with: true)
        else { return }
        loop.assumeIsolated().execute { [self] in flush() }
    }

    private func flush() {
        (isFlushPlanned, lastFlush) = (false, loop.now)
        guard let context else { return }
        streams.writeWaiting()
        if streams.open.isEmpty { stop.noteNoCalls(&streams.writer) }
        // Count at least 256 bytes for each flush, because each queued buffer occupies that much memory.
        if streams.isSocketFull, streams.writer.byteCount > 0 { unreadBytes += max(256, streams.writer.byteCount) }
        let isBatch = streams.writer.byteCount >= ProcessorSharing.batchBytes
        for (bytes, owner) in streams.writer.drain() {
            let written = owner == nil ? nil : loop.makePromise(of: Void.self)
            written?.futureResult.assumeIsolated().whenComplete { _ in withExtendedLifetime(owner) {} }
            context.write(wrapOutboundOut(bytes), promise: written)
        }
        context.flush()
        if isBatch { caller.tenant.processor.endBatch(of: caller.tenant) }
        if stop.isOver { context.close(promise: nil) } else if streams.canWrite { planFlush() }
    }
}
