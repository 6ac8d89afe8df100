import SwiftProtobuf

/// The bytes of a serialized protobuf message. Concatenating two serialized messages yields one message with the
/// repeated fields of both.
typealias Encoded = [UInt8]

extension Message {
    init(request bytes: Encoded) throws {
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
