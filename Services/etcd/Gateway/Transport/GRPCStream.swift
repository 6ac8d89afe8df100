import Flotilla
import NIOCore

/// The state of one gRPC call or plain HTTP request on an HTTP/2 connection, until its response has been sent
/// completely.
final class GRPCStream {
    let id: StreamID
    /// The call's metadata if the stream is a gRPC call, and `nil` otherwise.
    let head: CallHead?
    /// The request if the stream is a JSON call or a page request, and `nil` for a gRPC call.
    let web: WebRequest?
    let memory: Reservation
    /// The queue of incoming requests if the stream is a streaming gRPC call, and `nil` otherwise.
    let requests: RequestStream?
    var running: RunningCall?
    var bytesSinceWindowUpdate = 0
    /// Whether the client has finished sending on this stream (END_STREAM).
    var isReceived = false
    /// The sum of the client's window updates for this stream, minus the bytes sent. Adding the initial window size
    /// gives the stream's send window.
    var credit = 0
    var isQueued = false
    /// The number of consecutive checks that found the stream's send window exhausted since the client's last window
    /// update.
    var stalledChecks = 0
    private(set) var isAnswered = false
    private var request: Encoded?
    private var partial: ByteBuffer?
    private var webHead: (block: ByteBuffer, isStreaming: Bool)?
    private var hasSentHeaders = false
    private var unsent: ByteBuffer?
    /// The number of bytes of the 5-byte gRPC message prefix that must still be sent before `unsent`.
    private var prefixBytes = 0
    private var sent: Signal?
    /// The encoded trailers, set when the response is complete. A plain HTTP response has empty trailers, which are not
    /// sent.
    private var trailers: ByteBuffer?

    init(_ id: StreamID, _ head: CallHead, memory: Reservation) {
        (self.id, self.head, self.memory, web) = (id, head, memory, nil)
        requests = head.method.isStream ? RequestStream(memory: memory) : nil
    }

    init(_ id: StreamID, _ web: WebRequest) {
        (self.id, self.web, memory, head, requests) = (id, web, web.memory, nil, nil)
    }

    // MARK: Requests

    func receive(_ bytes: ByteBuffer, within limits: RequestLimits) throws {
        try memory.add(bytes.readableBytes)
        var rest = bytes
        if var earlier = partial.take() {
            earlier.writeImmutableBuffer(bytes)
            rest = earlier
        }
        while let message = try rest.readGRPCMessage(within: limits) {
            if let requests {
                memory.remove(ByteBuffer.grpcPrefixBytes + message.count)
                try requests.append(message)
            } else if exchange(&request, with: message) != nil {
                throw EtcdError(.invalidArgument, "\(head?.method.name ?? "the call") takes only one request")
            }
        }
        guard rest.readableBytes > 0 else { return }
        // Copy an incomplete message out of the frame, because a slice would keep the connection's whole read buffer in
        // memory.
        partial = rest.readableBytes <= bytes.readableBytes ? ByteBuffer(buffer: rest) : rest
    }

    /// Handles the end of the client's side of the stream.
    ///
    /// - Returns: The request of a unary call, or `nil` for a streaming call.
    func receiveEnd() throws -> Encoded? {
        guard partial == nil else { throw EtcdError(.invalidArgument, "the request is truncated") }
        guard requests != nil || request != nil else { throw EtcdError.noRequest }
        requests?.finish()
        return request.take()
    }

    // MARK: Responses

    var hasUnsent: Bool { unsent != nil || trailers != nil }
    /// Whether the stream has unsent streaming responses, which count towards the connection's `Backlog`.
    var holdsBacklog: Bool { unsent != nil && !isAnswered && (requests != nil || webHead?.isStreaming == true) }

    /// Queues the response of a unary call.
    func add(_ message: ByteBuffer) { (unsent, prefixBytes) = (message, ByteBuffer.grpcPrefixBytes) }

    /// Queues responses of a streaming call. The caller may queue the next responses after `sent` is raised.
    func add(_ messages: [Encoded], sent: Signal) { (unsent, self.sent) = (ByteBuffer(grpcMessages: messages), sent) }

    func beginWebResponse(_ block: ByteBuffer, isStreaming: Bool) { webHead = (block, isStreaming) }

    /// Queues a part of a plain HTTP response's body. The caller may queue the next part after `sent` is raised.
    func add(body: ByteBuffer, sent: Signal) { (unsent, self.sent) = (body, sent) }

    func endWebResponse() { (isAnswered, running, trailers) = (true, nil, ByteBuffer()) }

    /// Discards the unsent data, so that the stream can finish although its send window is exhausted. The client may
    /// receive an incomplete last message.
    func discardUnsent() { (unsent, sent) = (nil, nil) }

    func end(with error: EtcdError?) {
        (isAnswered, running) = (true, nil)
        trailers = .grpcTrailers(for: error, withHead: !hasSentHeaders && unsent == nil)
    }

    /// Writes up to `room` bytes of the unsent response as DATA frames, preceded by the response headers if necessary.
    ///
    /// - Returns: The number of bytes that count towards the flow-control windows.
    func writeMessages(atMost room: Int, to writer: inout HTTP2Writer) -> Int {
        guard var rest = unsent.take() else { return 0 }
        if !exchange(&hasSentHeaders, with: true) { writer.headers(webHead?.block ?? .grpcHead, on: id, isLast: false) }
        let total = min(room, prefixBytes + rest.readableBytes)
        var left = total
        while left > 0 {
            // Send without copying only for unary calls. A streaming call releases its memory reservation as soon as
            // the `sent` signal reports that its response was written, so the response's bytes must be copied before
            // then.
            if left >= HTTP2Limits.frameBytes, prefixBytes == 0, sent == nil {
                writer.share(left / HTTP2Limits.frameBytes, of: &rest, on: id, owner: memory)
                left %= HTTP2Limits.frameBytes
            } else {
                let length = min(left, HTTP2Limits.frameBytes)
                writer.data(on: id, length: length) { copy(length, from: &rest, to: &$0) }
                left -= length
            }
        }
        credit -= total
        if prefixBytes + rest.readableBytes > 0 { unsent = rest } else { sent.take()?.raise() }
        return total
    }

    private func copy(_ length: Int, from rest: inout ByteBuffer, to frame: inout ByteBuffer) {
        let ofPrefix = min(length, prefixBytes)
        // The gRPC prefix equals the low five bytes of the big-endian message length, because the compression flag is
        // 0.
        withUnsafeBytes(of: UInt64(rest.readableBytes).bigEndian) {
            frame.writeRaw(UnsafeRawBufferPointer(rebasing: $0.suffix(prefixBytes).prefix(ofPrefix)))
        }
        prefixBytes -= ofPrefix
        rest.withUnsafeReadableBytes { frame.writeRaw(UnsafeRawBufferPointer(rebasing: $0.prefix(length - ofPrefix))) }
        rest.moveReaderIndex(forwardBy: length - ofPrefix)
    }

    /// Writes the stream's final frame, if the response is complete and all its data has been written.
    ///
    /// - Returns: Whether the final frame was written.
    func writeEnd(to writer: inout HTTP2Writer) -> Bool {
        guard unsent == nil, let block = trailers.take() else { return false }
        if web != nil, hasSentHeaders {
            writer.endData(on: id)
        } else {
            writer.headers(webHead?.block ?? block, on: id, isLast: true)
        }
        return true
    }
}
