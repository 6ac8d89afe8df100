import NIOCore

/// The priority with which the leader appends a command to the Raft log.
public enum CommandPriority: UInt32, Sendable, CaseIterable {
    /// The leader appends the command immediately.
    case normal = 0
    /// The leader queues the command until normal commands leave spare capacity.
    ///
    /// Low-priority commands are appended in small batches and stay in order among themselves. Normal commands that
    /// were sent later can overtake them.
    case low = 1
}

/// The body of a `commands` frame: commands for one member, each already in the form of a log entry's body.
///
/// | bytes | field |
/// | --- | --- |
/// | 16 | UID of the member |
/// | 4 | how many commands follow |
/// | 4 | `CommandPriority` |
///
/// Each command then has a 4-byte body length, the body's 4-byte CRC32C, an 8-byte correlation ID, and the body. The
/// body is a `CommandPrefix` followed by the state machine's command. The client computes the checksum. The leader
/// verifies the checksum once and copies it into the entry's header, so the same checksum protects the command from the
/// client to every disk.
@_documentation(visibility: internal)
public enum CommandBatch {
    public static let headByteCount = 24
    /// The length of the fields before each body.
    public static let itemByteCount = 16

    /// Appends the header. `setCount` fills in the number of commands afterwards.
    public static func begin(
        target: ServerUID, priority: CommandPriority = .normal, into buffer: inout ByteBuffer
    ) {
        buffer.writeIdentifier(target)
        buffer.writeLittle(UInt32(0))
        buffer.writeLittle(priority.rawValue)
    }

    /// Appends one command. `write` appends its body: the prefix and the state machine's command.
    ///
    /// - Returns: the length of the body.
    @discardableResult
    @inlinable
    public static func append(
        correlation: UInt64, into buffer: inout ByteBuffer, _ write: (inout ByteBuffer) -> Void
    ) -> Int {
        let start = buffer.readableBytes
        buffer.writeMultipleIntegers(UInt64(0), correlation, endianness: .little)
        write(&buffer)
        let length = buffer.readableBytes - start - itemByteCount
        buffer.withUnsafeMutableReadableBytes { bytes in
            guard let base = bytes.baseAddress else { return }
            let checksum = Checksum.crc32c(base + start + itemByteCount, count: length)
            let length = UInt32(truncatingIfNeeded: length)
            (base + start).storeBytes(of: length.littleEndian, as: UInt32.self)
            (base + start).storeBytes(of: checksum.littleEndian, toByteOffset: 4, as: UInt32.self)
        }
        return length
    }

    /// Fills in the number of commands of the batch whose header is at `start`.
    public static func setCount(_ count: Int, from start: Int, in buffer: inout ByteBuffer) {
        buffer.setInteger(UInt32(count), at: start + 16, endianness: .little)
    }
}
