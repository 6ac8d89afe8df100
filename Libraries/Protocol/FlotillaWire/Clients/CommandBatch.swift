import NIOCore

/// How soon the leader appends commands to the log.
public enum CommandPriority: UInt32, Sendable, CaseIterable {
    /// At once.
    case normal = 0
    /// A few at a time, when commands of normal priority leave room. They keep their own order.
    case low = 1
}

/// The body of a `commands` frame: commands for one server, each already in the form of a log entry's body.
///
/// | bytes | field |
/// | --- | --- |
/// | 16 | UID of the server |
/// | 4 | how many commands follow |
/// | 4 | `CommandPriority` |
///
/// Then for each command: 4 bytes length of the body, 4 bytes CRC32C of the body, 8 bytes correlation, and the body,
/// which is a `CommandPrefix` and the command of the state machine. The client computes the checksum. The leader
/// verifies it once and copies it into the entry's header, so it protects the command all the way from the client to
/// every disk.
@_documentation(visibility: internal)
public enum CommandBatch {
    public static let headByteCount = 24
    /// The length of the fields before each body.
    public static let itemByteCount = 16

    /// Appends the head. `setCount` fills in the number of commands afterwards.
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

    /// Fills in the number of commands of the batch whose head is at `start`.
    public static func setCount(_ count: Int, from start: Int, in buffer: inout ByteBuffer) {
        buffer.setInteger(UInt32(count), at: start + 16, endianness: .little)
    }
}
