import NIOCore

/// Reads the body of a `commands` frame.
extension CommandBatch {
    /// The header of a frame, and the items that follow the header.
    package struct Head {
        package let target: ServerUID
        package let count: Int
        package let priority: CommandPriority
        package let items: ByteBuffer

        package init(of body: ByteBuffer) throws(WireError) {
            var reader = WireReader(body)
            target = try reader.identifier()
            count = Int(try reader.integer(as: UInt32.self))
            let number: UInt32 = try reader.integer()
            guard let priority = CommandPriority(rawValue: number) else {
                throw WireError(.malformed, "unknown priority \(number)")
            }
            guard count <= Limits.openCommandsPerConnection else {
                throw WireError(
                    .limit, "\(count) commands in a frame, the limit is \(Limits.openCommandsPerConnection)")
            }
            (self.priority, items) = (priority, reader.rest)
        }
    }

    /// One command of a frame. The item points into the frame's bytes, and is valid as long as they are.
    @usableFromInline
    package struct Item {
        @usableFromInline let start: UnsafeRawPointer
        /// The length of `body`.
        @usableFromInline package let length: Int

        @inlinable
        init(start: UnsafeRawPointer, length: Int) { (self.start, self.length) = (start, length) }

        /// The checksum that the client has computed over `body`.
        @inlinable
        package var checksum: UInt32 { UInt32(littleEndian: start.loadUnaligned(fromByteOffset: 4, as: UInt32.self)) }
        @inlinable
        package var correlation: UInt64 {
            UInt64(littleEndian: start.loadUnaligned(fromByteOffset: 8, as: UInt64.self))
        }
        /// The command's prefix, followed by the state machine's command.
        @inlinable
        package var body: UnsafeRawBufferPointer { .init(start: start + CommandBatch.itemByteCount, count: length) }
    }

    /// A position among the items of a frame.
    @usableFromInline
    package struct Cursor {
        @usableFromInline let bytes: UnsafeRawBufferPointer
        /// The number of bytes before the current item.
        @usableFromInline package internal(set) var offset = 0

        @inlinable
        package init(over bytes: UnsafeRawBufferPointer) { self.bytes = bytes }

        @inlinable
        package var remainingBytes: Int { bytes.count - offset }

        /// The current item, or `nil` if the frame ends before the item does.
        @inlinable
        package var item: Item? {
            let rest = remainingBytes - CommandBatch.itemByteCount
            guard rest >= 0, let base = bytes.baseAddress else { return nil }
            let length = Int(UInt32(littleEndian: (base + offset).loadUnaligned(as: UInt32.self)))
            return length <= rest ? Item(start: base + offset, length: length) : nil
        }

        @inlinable
        package mutating func advance(past item: Item) { offset += CommandBatch.itemByteCount + item.length }

        /// Returns the state machine's command in the current item as a slice of `items`, whose bytes this cursor
        /// reads.
        package func command(of item: Item, afterPrefix prefix: Int, in items: ByteBuffer) -> ByteBuffer {
            let start = items.readerIndex + offset + CommandBatch.itemByteCount + prefix
            return items.getSlice(at: start, length: item.length - prefix) ?? ByteBuffer()
        }
    }
}
