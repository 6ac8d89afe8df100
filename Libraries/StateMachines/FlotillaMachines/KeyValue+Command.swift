import FlotillaWire
import NIOCore

extension KeyValue {
    /// A command that stores or removes a key.
    public enum Command: WireCodable, Equatable {
        /// Stores a value under a key.
        ///
        /// If `ifIndex` is not `nil`, the put succeeds only if the command at that log index stored the key's current
        /// value. An index of 0 requires that the key does not exist. The reply is `stored`, `conflict` or `refused`.
        case put(Key, ByteBuffer, ifIndex: LogIndex?)
        /// Removes a key. The reply is `deleted`, `notFound` or `refused`.
        case delete(Key)
    }

    /// The result of a command.
    public enum Reply: WireCodable, Equatable {
        /// The value was stored. The key's index is now the log index of the command.
        case stored
        /// The key existed and was removed.
        case deleted
        /// The key does not exist.
        case notFound
        /// Nothing was changed because the `ifIndex` condition failed.
        ///
        /// `current` is the log index of the command that stored the current value, or `nil` if the key does not exist.
        case conflict(current: LogIndex?)
        /// Nothing was changed because the key is empty or too long. The string describes the reason.
        case refused(String)
    }
}

extension KeyValue.Command {
    private enum Tag {
        static let put: UInt8 = 1
        static let putIfIndex: UInt8 = 2
        static let delete: UInt8 = 3
    }

    /// Writes a tag byte, the expected index (8 bytes, conditional put only), the key, and the value (put only). The
    /// key and the value each have a 4-byte length prefix.
    public func encode(into buffer: inout ByteBuffer) {
        switch self {
        case .put(let key, let value, ifIndex: nil): buffer.write(Tag.put, key, value)
        case .put(let key, let value, ifIndex: let expected?):
            buffer.writeLittle(Tag.putIfIndex)
            buffer.writeLittle(expected.rawValue)
            buffer.writeBytes(of: key)
            buffer.writeBlock(value)
        case .delete(let key): buffer.write(Tag.delete, key)
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        switch try reader.integer(as: UInt8.self) {
        case Tag.put: self = .put(try reader.key(), try reader.value(), ifIndex: nil)
        case Tag.putIfIndex:
            let expected = try reader.index()
            self = .put(try reader.key(), try reader.value(), ifIndex: expected)
        case Tag.delete: self = .delete(try reader.key())
        case let tag: throw WireError(.malformed, "unknown command \(tag) of a key-value machine")
        }
    }
}

extension KeyValue.Command {
    /// Returns the key and the value's length if `bytes` encodes an unconditional put, and otherwise `nil`.
    static func plainPut(in bytes: UnsafeRawBufferPointer) -> (key: UnsafeRawBufferPointer, valueLength: UInt32)? {
        func length(at offset: Int) -> Int {
            Int(UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt32.self)))
        }
        guard bytes.count >= 9, bytes[0] == Tag.put else { return nil }
        let keyEnd = 5 + length(at: 1)
        guard keyEnd <= bytes.count - 4 else { return nil }
        let valueLength = length(at: keyEnd)
        guard valueLength <= bytes.count - 4 - keyEnd else { return nil }
        return (UnsafeRawBufferPointer(rebasing: bytes[5..<keyEnd]), UInt32(valueLength))
    }
}

extension KeyValue.Reply {
    private enum Tag {
        static let stored: UInt8 = 1
        static let deleted: UInt8 = 2
        static let notFound: UInt8 = 3
        static let conflict: UInt8 = 4
        static let refused: UInt8 = 5
    }

    /// Writes a tag byte. A conflict continues with a byte that indicates whether the key exists, and the index (8
    /// bytes). A refusal continues with its reason.
    public func encode(into buffer: inout ByteBuffer) {
        switch self {
        case .stored: buffer.writeLittle(Tag.stored)
        case .deleted: buffer.writeLittle(Tag.deleted)
        case .notFound: buffer.writeLittle(Tag.notFound)
        case .conflict(let current):
            buffer.writeLittle(Tag.conflict)
            buffer.writeBool(current != nil)
            buffer.writeLittle((current ?? .zero).rawValue)
        case .refused(let reason):
            buffer.writeLittle(Tag.refused)
            buffer.writeTruncatedText(reason, limit: Limits.errorMessageBytes)
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        switch try reader.integer(as: UInt8.self) {
        case Tag.stored: self = .stored
        case Tag.deleted: self = .deleted
        case Tag.notFound: self = .notFound
        case Tag.conflict:
            let isPresent = try reader.bool()
            let index = try reader.index()
            self = .conflict(current: isPresent ? index : nil)
        case Tag.refused: self = .refused(try reader.string(limit: Limits.errorMessageBytes))
        case let tag: throw WireError(.malformed, "unknown reply \(tag) of a key-value machine")
        }
    }
}

extension ByteBuffer {
    /// Appends the length of a key (4 bytes) and the key.
    mutating func writeBytes(of key: KeyValue.Key) {
        key.bytes.withUnsafeBytes { key in
            _ = writeWithUnsafeMutableBytes(minimumWritableBytes: 4 + key.count) { $0.storeBlock(key, at: 0) }
        }
    }

    /// Appends a byte, the length of a key (4 bytes) and the key.
    mutating func write(_ tag: UInt8, _ key: KeyValue.Key) {
        key.bytes.withUnsafeBytes { key in
            _ = writeWithUnsafeMutableBytes(minimumWritableBytes: 5 + key.count) { target in
                target.storeBytes(of: tag, as: UInt8.self)
                return target.storeBlock(key, at: 1)
            }
        }
    }

    /// Appends a tag byte, then a key and a value with 4-byte length prefixes. Uses a single buffer write because this
    /// is the hot path for unconditional puts.
    fileprivate mutating func write(_ tag: UInt8, _ key: KeyValue.Key, _ value: ByteBuffer) {
        key.bytes.withUnsafeBytes { key in
            value.withUnsafeReadableBytes { value in
                _ = writeWithUnsafeMutableBytes(minimumWritableBytes: 9 + key.count + value.count) { target in
                    target.storeBytes(of: tag, as: UInt8.self)
                    return target.storeBlock(value, at: target.storeBlock(key, at: 1))
                }
            }
        }
    }
}

extension UnsafeMutableRawBufferPointer {
    /// Writes `block` with a 4-byte length prefix at `offset`. The buffer must be large enough.
    ///
    /// - Returns: The offset after the written bytes.
    fileprivate func storeBlock(_ block: UnsafeRawBufferPointer, at offset: Int) -> Int {
        storeBytes(of: UInt32(block.count).littleEndian, toByteOffset: offset, as: UInt32.self)
        let end = offset + 4 + block.count
        UnsafeMutableRawBufferPointer(rebasing: self[offset + 4..<end]).copyMemory(from: block)
        return end
    }
}

extension WireReader {
    /// Reads a key. Accepts keys that are too long, so that the state machine can reject them with a reason.
    mutating func key() throws(WireError) -> KeyValue.Key {
        KeyValue.Key(try bytes(limit: Limits.commandBytesMax))
    }

    /// Reads a value, which shares memory with the source.
    mutating func value() throws(WireError) -> ByteBuffer { try block(limit: Limits.commandBytesMax) }
}
