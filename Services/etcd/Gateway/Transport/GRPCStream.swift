import Flotilla
import NIOCore

/// One gRPC call or web request on an HTTP/2 connection, until all of its answer is sent.
final class GRPCStream {
    let id: StreamID
    /// Set for a gRPC call.
    let head: CallHead?
    /// Set for any other request.
    let web: WebRequest?
    let memory: Reservation
    /// Set for a streaming call.
    let requests: RequestStream?
    var running: RunningCall?
    var bytesSinceWindowUpdate = 0
    /// Whether the client has closed its side.
    var isReceived = false
    /// What the client has added to the stream's window, less what was sent.
    var credit = 0
    var isQueued = false
    /// How many checks have found the stream's window closed since the client last widened the window.
    var stalledChecks = 0
    private(set) var isAnswered = false
    private var request: Encoded?
    private var partial: ByteBuffer?
    private var webHead: (block: ByteBuffer, isStreaming: Bool)?
    private var hasSentHeaders = false
    private var unsent: ByteBuffer?
    /// How much of the prefix must still be sent before `unsent`.
    private var prefixBytes = 0
    private var sent: Signal?
    /// Set when the answer is complete. A web response has empty trailers, which are not sent.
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
        // A slice of the frame would keep the connection's whole buffer in memory.
        partial = rest.readableBytes <= bytes.readableBytes ? ByteBuffer(buffer: rest) : rest
    }

    /// - Returns: the request, unless this is a streaming call.
    func receiveEnd() throws -> Encoded? {
        guard partial == nil else { throw EtcdError(.invalidArgument, "the request is truncated") }
        guard requests != nil || request != nil else { throw EtcdError.noRequest }
        requests?.finish()
        return request.take()
    }

    // MARK: Answers

    var hasUnsent: Bool { unsent != nil || trailers != nil }
    /// Whether the stream has unsent answers that count towards the connection's backlog.
    var holdsBacklog: Bool { unsent != nil && !isAnswered && (requests != nil || webHead?.isStreaming == true) }

    /// Takes the only answer of a call.
    func add(_ message: ByteBuffer) { (unsent, prefixBytes) = (message, ByteBuffer.grpcPrefixBytes) }

    /// Takes answers of a streaming call. The next may follow when the signal is raised.
    func add(_ messages: [Encoded], sent: Signal) { (unsent, self.sent) = (ByteBuffer(grpcMessages: messages), sent) }

    func beginWebResponse(_ block: ByteBuffer, isStreaming: Bool) { webHead = (block, isStreaming) }

    /// Takes a part of a web response's body. The next part may follow when the signal is raised.
    func add(body: ByteBuffer, sent: Signal) { (unsent, self.sent) = (body, sent) }

    func endWebResponse() { (isAnswered, running, trailers) = (true, nil, ByteBuffer()) }

    /// Lets the stream end although its window is closed. The client may receive an incomplete last message.
    func discardUnsent() { (unsent, sent) = (nil, nil) }

    func end(with error: EtcdError?) {
        (isAnswered, running) = (true, nil)
        trailers = .grpcTrailers(for: error, withHead: !hasSentHeaders && unsent == nil)
    }

    /// - Returns: the bytes that count towards the windows.
    func writeMessages(atMost room: Int, to writer: inout HTTP2Writer) -> Int {
        guard var rest = unsent.take() else { return 0 }
        if !exchange(&hasSentHeaders, with: true) { writer.headers(webHead?.block ?? .grpcHead, on: id, isLast: false) }
        let total = min(room, prefixBytes + rest.readableBytes)
        var left = total
        while left > 0 {
            // The reservation of a streaming call shrinks with its signal, so its answers must be copied.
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
        // The prefix is the message's length in five bytes, since its flag is 0.
        withUnsafeBytes(of: UInt64(rest.readableBytes).bigEndian) {
            frame.writeRaw(UnsafeRawBufferPointer(rebasing: $0.suffix(prefixBytes).prefix(ofPrefix)))
        }
        prefixBytes -= ofPrefix
        rest.withUnsafeReadableBytes { frame.writeRaw(UnsafeRawBufferPointer(rebasing: $0.prefix(length - ofPrefix))) }
        rest.moveReaderIndex(forwardBy: length - ofPrefix)
    }

    /// - Returns: whether the stream has ended.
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
