import Flotilla
import HTTPTypes
import HummingbirdCore
import NIOCore
import NIOHPACK

/// An HTTP/2 request that is not gRPC: a JSON call, or a page such as `/metrics`. Collects the request body, and splits
/// the response into parts for the stream.
final class WebRequest {
    enum ResponsePart: Sendable {
        /// The encoded response headers.
        ///
        /// - Parameter isStreaming: Whether the body consists of the responses of a streaming call.
        case head(ByteBuffer, isStreaming: Bool)
        /// A part of the response body. The next part is sent after `sent` is raised.
        case body(ByteBuffer, sent: Signal)
        case end
        /// The response cannot be completed.
        case failure
    }

    /// The number of concurrent streams per connection that reserve no memory for their headers, so that health probes
    /// and metrics remain available while the store is at its memory limit (`buffer-max-bytes`).
    private static let freeStreams = 8

    let memory: Reservation
    private let head: HTTPRequest
    private var body = ByteBuffer()
    private var refusal: EtcdError?

    /// Parses the request headers, and reserves memory for them.
    ///
    /// - Parameter openStreams: The number of other streams on the connection.
    init(_ headers: HPACKHeaders, meter: StoreMeter, openStreams: Int) throws {
        head = try HTTPRequest(headers)
        let bytes = headers.reduce(Reservation.callBytes) { $0 + $1.name.utf8.count + $1.value.utf8.count }
        memory = try Reservation(of: meter, bytes: openStreams < Self.freeStreams ? 0 : bytes)
    }

    var expectsContinue: Bool { head.expectsContinue }

    /// Appends bytes to the request body. After a limit is exceeded, the rest of the body is read and discarded,
    /// because many clients read the response only after sending the whole body.
    func receive(_ bytes: ByteBuffer, within limits: RequestLimits) {
        guard refusal == nil else { return }
        do {
            try limits.check(jsonByteCount: body.readableBytes + bytes.readableBytes)
            try memory.add(bytes.readableBytes)
            body.writeImmutableBuffer(bytes)
        } catch {
            memory.remove(body.readableBytes)
            (body, refusal) = (ByteBuffer(), EtcdError(error))
        }
    }

    /// Responds to the complete request. The task runs outside the event loop, because converting JSON is slow.
    func respond(with responder: JSONResponder, send: @escaping @Sendable (ResponsePart) -> Void) -> Task<Void, Never> {
        let request = Request(head: head, body: RequestBody(buffer: exchange(&body, with: ByteBuffer())))
        return Task { [refusal, memory] in
            defer { withExtendedLifetime(memory) {} }
            let response =
                if let refusal { responder.fail(with: refusal) } else { await responder.respond(to: request) }
            let (writer, isStreaming) = (BodyWriter(send: send), response.body.contentLength == nil)
            send(.head(ByteBuffer(response.head), isStreaming: isStreaming))
            guard request.method != .head else { return send(.end) }
            do {
                // Write an empty part to send the headers now. Headers go out with the first body part, and a streaming
                // call may have no data for a long time.
                if isStreaming { try await writer.write(ByteBuffer()) }
                try await response.body.write(writer)
            } catch { send(.failure) }
        }
    }
}

private struct BodyWriter: ResponseBodyWriter {
    let send: @Sendable (WebRequest.ResponsePart) -> Void
    let sent = Signal()

    func write(_ buffer: ByteBuffer) async throws {
        send(.body(buffer, sent: sent))
        guard await sent.wait() else { throw CancellationError() }
    }

    func write(contentsOf buffers: some Sequence<ByteBuffer>) async throws {
        var joined: ByteBuffer?
        for buffer in buffers { joined.setOrWriteImmutableBuffer(buffer) }
        if let joined { try await write(joined) }
    }

    func finish(_ trailingHeaders: HTTPFields?) { send(.end) }
}

extension HTTPRequest {
    fileprivate init(_ headers: HPACKHeaders) throws {
        guard let method = headers.first(name: ":method").flatMap({ Self.Method($0) }),
            let path = headers.first(name: ":path"), path.hasPrefix("/"),
            path.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7f })
        else { throw EtcdError(.invalidArgument, "the request needs a valid method and path") }
        self.init(
            method: method, scheme: headers.first(name: ":scheme"),
            authority: headers.first(name: ":authority") ?? headers.first(name: "host"), path: path)
        for (text, value, _) in headers where !text.hasPrefix(":") {
            guard let name = HTTPField.Name(text) else { throw EtcdError(.invalidArgument, "invalid header name") }
            headerFields.append(HTTPField(name: name, value: value))
        }
    }
}

extension ByteBuffer {
    fileprivate init(_ response: HTTPResponse) {
        self.init(headers: [":status": "\(response.status.code)"])
        for field in response.headerFields { writeHeader(field.name.canonicalName, field.value) }
    }
}
