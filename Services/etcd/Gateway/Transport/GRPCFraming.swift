import NIOCore
import NIOHPACK

/// gRPC's messages in an HTTP/2 stream: each has a flag for compression and its length before it.
extension ByteBuffer {
    static let grpcPrefixBytes = 5

    init(grpcMessages messages: [Encoded]) {
        self = ByteBufferAllocator().buffer(capacity: messages.reduce(0) { $0 + Self.grpcPrefixBytes + $1.count })
        for message in messages {
            writeMultipleIntegers(UInt8(0), UInt32(clamping: message.count))
            writeBytes(message)
        }
    }

    /// - Returns: `nil` until a whole message is there. One that is far too long is refused by its prefix.
    mutating func readGRPCMessage(within limits: RequestLimits) throws -> Encoded? {
        guard let (flag, length) = peekMultipleIntegers(as: (UInt8, UInt32).self) else { return nil }
        guard flag == 0 else { throw EtcdError(.unimplemented, "grpc-encoding: messages must not be compressed") }
        guard readableBytes >= Self.grpcPrefixBytes + Int(length) || length > limits.messageBytes else { return nil }
        try limits.check(byteCount: Int(length))
        moveReaderIndex(forwardBy: Self.grpcPrefixBytes)
        return readBytes(length: Int(length))
    }
}

/// The header blocks of answers.
extension ByteBuffer {
    static let grpcHead = Self(headers: [":status": "200", "content-type": "application/grpc"])
    private static let grpcSuccess = Self(headers: ["grpc-status": "0"])

    init(headers: KeyValuePairs<String, String>) {
        self.init()
        for (name, value) in headers { writeHeader(name, value) }
    }

    /// - Parameter withHead: for a call without a message.
    static func grpcTrailers(for error: EtcdError?, withHead: Bool) -> Self {
        if error == nil, !withHead { return grpcSuccess }
        var block = withHead ? grpcHead : ByteBuffer()
        block.writeHeader("grpc-status", "\(error?.code.rawValue ?? 0)")
        guard let error else { return block }
        // Many clients take no more than 8 KiB of headers.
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

/// The headers of a request that the gateway reads. HTTP/2 has their names in lower case.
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

    /// The HTTP status that refuses a gRPC request.
    var refusingStatus: String? { isOfWebPage ? "403" : isPost ? nil : "405" }

    func head() throws -> CallHead {
        try CallHead(Method.at(grpcPath: path), timeout: timeout, needsLeader: needsLeader, authority: authority)
    }
}
