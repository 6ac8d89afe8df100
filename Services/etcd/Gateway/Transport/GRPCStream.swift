import NIOCore

/// One call on an HTTP/2 connection, until all of its answer is sent.
final class GRPCStream {
    let head: CallHead
    let memory: Reservation
    /// Set for a streaming call.
    let requests: RequestStream?
    var bytesSinceWindowUpdate = 0
    var task: Task<Void, Never>?
    var hasSentHeaders = false
    var isAnswered = false
    private var request: Encoded?
    private var partial = ByteBuffer()

    init(_ head: CallHead, memory: Reservation) {
        (self.head, self.memory) = (head, memory)
        requests = head.method.isStream ? RequestStream(memory: memory) : nil
    }

    func receive(_ bytes: ByteBuffer, within limits: RequestLimits) throws {
        try memory.add(bytes.readableBytes)
        partial.writeImmutableBuffer(bytes)
        while let message = try partial.readGRPCMessage(within: limits) {
            if let requests {
                memory.remove(ByteBuffer.grpcPrefixBytes + message.count)
                try requests.append(message)
            } else if exchange(&request, with: message) != nil {
                throw EtcdError(.invalidArgument, "\(head.method.name) takes only one request")
            }
        }
        if partial.readableBytes == 0 { partial = ByteBuffer() } else { partial.discardReadBytes() }
    }

    /// - Returns: the request, unless this is a streaming call.
    func receiveEnd() throws -> Encoded? {
        guard partial.readableBytes == 0 else { throw EtcdError(.invalidArgument, "the request is cut off") }
        guard requests != nil || request != nil else { throw EtcdError.noRequest }
        requests?.finish()
        return request.take()
    }
}
