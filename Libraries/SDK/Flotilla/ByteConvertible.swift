import FlotillaMachines
import Foundation
import NIOCore

/// A type that you can use as a key, a value or a message. Text is stored as UTF-8.
public protocol ByteConvertible: Sendable {
    /// The bytes that are stored.
    var byteBuffer: ByteBuffer { get }
}

extension String: ByteConvertible {
    /// The string's UTF-8 bytes.
    public var byteBuffer: ByteBuffer { ByteBuffer(string: self) }
}

extension Substring: ByteConvertible {
    /// The substring's UTF-8 bytes.
    public var byteBuffer: ByteBuffer { ByteBuffer(substring: self) }
}

extension ByteBuffer: ByteConvertible {
    /// The buffer itself.
    public var byteBuffer: ByteBuffer { self }
}

extension Data: ByteConvertible {
    /// A copy of the data.
    public var byteBuffer: ByteBuffer { ByteBuffer(bytes: self) }
}

extension Array: ByteConvertible where Element == UInt8 {
    /// A copy of the array's bytes.
    public var byteBuffer: ByteBuffer { ByteBuffer(bytes: self) }
}

extension KeyValue.Key: ByteConvertible {
    /// A copy of the key's bytes.
    public var byteBuffer: ByteBuffer { ByteBuffer(bytes: bytes) }
}
