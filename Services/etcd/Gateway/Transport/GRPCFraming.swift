import NIOCore
import NIOHPACK

/// gRPC message framing within an HTTP/2 stream. Each message is prefixed with a compression flag and its length.
extension ByteBuffer {
    static let grpcPrefixBytes = 5

    init(grpcMessages messages: [Encoded]) {
        self = ByteBufferAllocator().buffer(capacity: messages.reduce(0) { $0 + Self.grpcPrefixBytes + $1.count })
        for message in messages {
            writeMultipleIntegers(UInt8(0), UInt32(clamping: message.count))
            writeBytes(message)
        }
    }

    /// Reads one length-prefixed gRPC message. A message that exceeds `limits.messageBytes` is rejected as soon as its
    /// prefix has arrived.
    ///
    /// - Returns: `nil` if the message is not complete yet.
    mutating func readGRPCMessage(within limits: RequestLimits) throws -> Encoded? {
        guard let (flag, length) = peekMultipleIntegers(as: (UInt8, UInt32).self) else { return nil }
        guard flag == 0 else { throw EtcdError(.unimplemented, "grpc-encoding: messages must not be compressed") }
        guard readableBytes >= Self.grpcPrefixBytes + Int(length) || length > limits.messageBytes else { return nil }
        try limits.check(byteCount: Int(length))
        moveReaderIndex(forwardBy: Self.grpcPrefixBytes)
        return readBytes(length: Int(length))
    }
}

/// The HPACK-encoded header blocks of gRPC responses.
extension ByteBuffer {
    static let grpcHead = Self(headers: [":status": "200", "content-type": "application/grpc"])
    private static let grpcSuccess = Self(headers: ["grpc-status": "0"])

    init(headers: KeyValuePairs<String, String>) {
        self.init()
        for (name, value) in headers { writeHeader(name, value) }
    }

    /// Encodes the trailers that carry a call's gRPC status.
    ///
    /// - Parameter withHead: Whether to include the response headers too, for a trailers-only response without a
    ///   message.
    static func grpcTrailers(for error: EtcdError?, withHead: Bool) -> Self {
        if error == nil, !withHead { return grpcSuccess }
        var block = withHead ? grpcHead : ByteBuffer()
        block.writeHeader("grpc-status", "\(error?.code.rawValue ?? 0)")
        guard let error else { return block }
        // Truncate the message before percent-encoding it, because many clients accept at most 8 KiB of headers.
        let text = error.message.utf8.prefix(2_000).map { byte in
            let isPlain = (0x20...0x7e).contains(byte) && byte != UInt8(ascii: "%")
            return isPlain
                ? String(Unicode.Scalar(byte)) : (byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true)
        }
        block.writeHeader("grpc-message", text.joined())
        if error.code == .unimplemented { block.writeHeader("grpc-accept-encoding", "identity") }
        return block
    }
}

/// The request headers that the gateway uses. HTTP/2 header names are always lowercase.
struct GRPCRequestFields {
    private var path = ""
    private var authority = ""
    private var timeout: String?
    private var isPost = false
    private(set) var isGRPC = false
    private var isOfWebPage = false
    private var needsLeader = false

    init(_ headers: HPACKHeaders) {
        for (name, value, _) in headers {
            switch name {
            case ":method": isPost = value == "POST"
            case ":path": path = value
            case ":authority": authority = value
            case "content-type":
                isGRPC =
                    value == "application/grpc" || value.hasPrefix("application/grpc+")
                    || value.hasPrefix("application/grpc;")
            case "grpc-timeout": timeout = value
            case "hasleader": needsLeader = value == "true"
            case "origin": isOfWebPage = true
            default: break
            }
        }
    }

    /// The HTTP status with which to reject the gRPC request, or `nil` if the request is acceptable.
    var refusingStatus: String? { isOfWebPage ? "403" : isPost ? nil : "405" }

    func head() throws -> CallHead {
        try CallHead(Method.at(grpcPath: path), timeout: timeout, needsLeader: needsLeader, authority: authority)
    }
}
