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

    /// - Returns: `nil` until a whole message is there. One that is too long is refused by its prefix.
    mutating func readGRPCMessage() throws -> Encoded? {
        guard let (flag, length) = peekMultipleIntegers(as: (UInt8, UInt32).self) else { return nil }
        guard flag == 0 else { throw EtcdError(.unimplemented, "grpc-encoding: messages must not be compressed") }
        try RequestLimits.check(messageBytes: Int(length))
        guard readableBytes >= Self.grpcPrefixBytes + Int(length) else { return nil }
        moveReaderIndex(forwardBy: Self.grpcPrefixBytes)
        return readBytes(length: Int(length))
    }
}

extension HPACKHeaders {
    static let grpcHead: Self = [":status": "200", "content-type": "application/grpc"]
    private static let grpcSuccess: Self = ["grpc-status": "0"]

    static func grpcTrailers(for error: EtcdError?) -> Self {
        guard let error else { return grpcSuccess }
        let text = error.message.utf8.map { byte in
            let isPlain = (0x20...0x7e).contains(byte) && byte != UInt8(ascii: "%")
            return isPlain
                ? String(Unicode.Scalar(byte)) : (byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true)
        }
        return ["grpc-status": "\(error.code.rawValue)", "grpc-message": text.joined()]
    }
}
