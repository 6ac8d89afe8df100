import FlotillaWire
import NIOCore

// This conformance is in a separate, optional product because a type can conform to a protocol only once per process,
// and an application may have its own codec for `Result`.

/// Lets a state machine use a `Result` as a reply or query result.
///
/// For a success without a value, use `Result<Nothing, E>`, because `Void` cannot conform to a protocol. The encoding is a
/// flag that is set for a success, followed by the value or the error.
extension Result: WireCodable where Success: WireCodable, Failure: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        switch self {
        case .success(let value):
            buffer.writeBool(true)
            value.encode(into: &buffer)
        case .failure(let error):
            buffer.writeBool(false)
            error.encode(into: &buffer)
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self = try reader.bool() ? .success(try Success(from: &reader)) : .failure(try Failure(from: &reader))
    }
}
