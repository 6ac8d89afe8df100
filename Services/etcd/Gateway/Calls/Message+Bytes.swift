import SwiftProtobuf

/// A message as protobuf. Two of them, one after the other, are one message with the repeated fields of both.
typealias Encoded = [UInt8]

/// The limits of a request.
enum RequestLimits {
    static let bytes = 1_536 << 10
    /// A longer gRPC message is not read. Fragments of watches have this size too.
    static let messageBytes = 2 << 20
    static let jsonBytes = 4 << 20
    static let jsonMessages = 10_000
    static let operations = 128
    static let depth = 32
    /// For each command or query.
    static let time = Duration.seconds(7)

    static var tooDeep: EtcdError {
        EtcdError(.invalidArgument, "the request has more than \(depth) levels of nesting")
    }

    static func check(messageBytes count: Int) throws {
        guard count > messageBytes else { return }
        throw EtcdError(.resourceExhausted, "grpc: received message larger than max (\(count) vs. \(messageBytes))")
    }
}

extension Message {
    init(request bytes: Encoded) throws {
        try RequestLimits.check(messageBytes: bytes.count)
        guard bytes.count <= RequestLimits.bytes else { throw EtcdError.requestTooLarge }
        var options = BinaryDecodingOptions()
        (options.messageDepthLimit, options.discardUnknownFields) = (RequestLimits.depth, true)
        do {
            try self.init(serializedBytes: bytes, partial: true, options: options)
        } catch BinaryDecodingError.messageDepthLimit {
            throw RequestLimits.tooDeep
        } catch {
            throw EtcdError(.invalidArgument, "the request is not a valid \(Self.protoMessageName): \(error)")
        }
    }

    func encoded() throws -> Encoded { try serializedBytes(partial: true) }
}
