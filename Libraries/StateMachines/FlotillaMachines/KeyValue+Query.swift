import FlotillaWire
import NIOCore

extension KeyValue {
    /// A query that reads, lists or counts keys.
    public enum Query: WireCodable, Equatable {
        /// Reads the value of a key. The answer is `item` or `notFound`.
        case get(Key)
        /// Reads one page of the keys that begin with `prefix` and sort after `after`, in order, with their values.
        ///
        /// The answer is a `page` of at most `limit` items. A limit that is not between 1 and 1,000 is treated as
        /// 1,000. A page contains at most 1 MiB of keys and values, unless its first item alone is larger.
        ///
        /// To read all keys, repeat the query with the last key of each page as `after`, until `more` is `false`. Each
        /// page reflects a single state, but a command that is applied between two queries is visible only in the later
        /// page.
        case list(prefix: [UInt8], after: Key?, limit: Int)
        /// Counts the keys. The answer is `count`.
        case count
    }

    /// A key with its value and the log index at which the value was stored.
    public struct Item: Equatable, Sendable {
        /// The key.
        public var key: Key
        /// The value.
        public var value: ByteBuffer
        /// The log index of the command that stored the value. Pass this index as `ifIndex` for a conditional put.
        public var index: LogIndex

        /// Creates an item from a key, a value and the value's log index.
        public init(key: Key, value: ByteBuffer, index: LogIndex) {
            self.key = key
            self.value = value
            self.index = index
        }
    }

    /// The result of a query.
    public enum Answer: WireCodable, Equatable {
        /// The item of the requested key.
        case item(Item)
        /// The key does not exist.
        case notFound
        /// A page of a listing, and whether more keys follow.
        case page([Item], more: Bool)
        /// The number of keys.
        case count(Int)
    }
}

extension KeyValue.Query {
    private enum Tag {
        static let get: UInt8 = 1
        static let list: UInt8 = 2
        static let count: UInt8 = 3
    }

    /// Writes a tag byte. `get` continues with the key. `list` continues with the prefix, a byte that indicates whether
    /// `after` is present, that key if present, and the limit (4 bytes). Keys and prefixes have a 4-byte length prefix.
    public func encode(into buffer: inout ByteBuffer) {
        switch self {
        case .get(let key): buffer.write(Tag.get, key)
        case .list(let prefix, let after, let limit):
            buffer.writeLittle(Tag.list)
            buffer.writeBytes(of: KeyValue.Key(prefix))
            buffer.writeBool(after != nil)
            if let after { buffer.writeBytes(of: after) }
            buffer.writeLittle(UInt32(clamping: limit))
        case .count: buffer.writeLittle(Tag.count)
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        switch try reader.integer(as: UInt8.self) {
        case Tag.get: self = .get(try reader.key())
        case Tag.list:
            let prefix = try reader.key().bytes
            let after = try reader.bool() ? try reader.key() : nil
            self = .list(prefix: prefix, after: after, limit: Int(try reader.integer(as: UInt32.self)))
        case Tag.count: self = .count
        case let tag: throw WireError(.malformed, "unknown query \(tag) of a key-value machine")
        }
    }

    /// Returns the key of an encoded `get` without copying the key, or `nil` for any other bytes.
    static func keyOfGet(in bytes: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        guard bytes.count >= 5, bytes[0] == Tag.get,
            UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: 1, as: UInt32.self)) == bytes.count - 5
        else { return nil }
        return UnsafeRawBufferPointer(rebasing: bytes[5...])
    }
}

extension KeyValue.Answer {
    private enum Tag {
        static let item: UInt8 = 1
        static let notFound: UInt8 = 2
        static let page: UInt8 = 3
        static let count: UInt8 = 4
    }

    /// Writes a tag byte, followed by the item, the page or the count (8 bytes).
    ///
    /// A page consists of a byte that indicates whether more keys follow, the number of items (4 bytes) and the items.
    /// An item consists of the key and the value, each with a 4-byte length prefix, and the index (8 bytes).
    public func encode(into buffer: inout ByteBuffer) {
        switch self {
        case .item(let item):
            buffer.writeLittle(Tag.item)
            item.encode(into: &buffer)
        case .notFound: buffer.writeLittle(Tag.notFound)
        case .page(let items, let more):
            buffer.writeLittle(Tag.page)
            buffer.writeBool(more)
            buffer.writeList(items) { $1.encode(into: &$0) }
        case .count(let count):
            buffer.writeLittle(Tag.count)
            buffer.writeLittle(UInt64(count))
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        switch try reader.integer(as: UInt8.self) {
        case Tag.item: self = .item(try KeyValue.Item(from: &reader))
        case Tag.notFound: self = .notFound
        case Tag.page:
            let more = try reader.bool()
            let items = try reader.list(limit: Limits.listKeys) { (reader) throws(WireError) -> KeyValue.Item in
                try KeyValue.Item(from: &reader)
            }
            self = .page(items, more: more)
        case Tag.count:
            let number: UInt64 = try reader.integer()
            guard let count = Int(exactly: number) else { throw WireError(.malformed, "a count of \(number) keys") }
            self = .count(count)
        case let tag: throw WireError(.malformed, "unknown answer \(tag) of a key-value machine")
        }
    }

    /// Appends the encoding of an `item`.
    ///
    /// - Parameter keyAndValue: The key and the value, each preceded by its length, as in an encoded `put`.
    static func encodeItem(_ keyAndValue: UnsafeRawBufferPointer, at index: LogIndex, into buffer: inout ByteBuffer) {
        let end = 1 + keyAndValue.count
        buffer.writeInPlace(atMost: end + 8) { target in
            target.storeBytes(of: Tag.item, as: UInt8.self)
            UnsafeMutableRawBufferPointer(rebasing: target[1..<end]).copyMemory(from: keyAndValue)
            target.storeBytes(of: index.rawValue.littleEndian, toByteOffset: end, as: UInt64.self)
            return end + 8
        }
    }
}

extension KeyValue.Item: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeBytes(of: key)
        buffer.writeBlock(value)
        buffer.writeLittle(index.rawValue)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(key: try reader.key(), value: try reader.value(), index: try reader.index())
    }
}
