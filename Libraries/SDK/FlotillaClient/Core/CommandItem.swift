import FlotillaWire
import NIOCore

/// Encodes a command as an item of a `commands` frame. The item's length, correlation number, serial number and
/// checksum are filled in only when the item is written to a connection, because serial numbers must follow the order
/// of sending.
@usableFromInline
enum CommandItem {
    /// The length of the session's fields in a `CommandPrefix`.
    @usableFromInline static let sessionByteCount = 24

    /// Appends an item for the command that `write` encodes.
    ///
    /// - Parameters:
    ///   - hasSession: Whether to reserve space for the session's fields.
    ///   - mode: Which member replies to the command, and when.
    @inlinable
    static func append(
        hasSession: Bool, mode: ReplyMode = .leader, into buffer: inout ByteBuffer,
        _ write: (inout ByteBuffer) -> Void
    ) {
        let count = CommandBatch.itemByteCount + CommandPrefix.shortByteCount + (hasSession ? sessionByteCount : 0)
        let prefix = UInt32(mode.rawValue) | (hasSession ? CommandPrefix.sessionFlag : 0)
        buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: count) { head in
            head.baseAddress?.initializeMemory(as: UInt8.self, repeating: 0, count: count)
            head.storeBytes(of: prefix.littleEndian, toByteOffset: CommandBatch.itemByteCount, as: UInt32.self)
            return count
        }
        write(&buffer)
    }

    /// Fills in the item's length, session fields and checksum. The correlation number is filled in separately.
    ///
    /// - Parameter item: The whole item. If `session` is set, the item must have space for the session's fields.
    static func seal(_ item: UnsafeMutableRawBufferPointer, in session: CommandPrefix.Session?) {
        let body = UnsafeMutableRawBufferPointer(rebasing: item[CommandBatch.itemByteCount...])
        if let session { session.store(to: body) }
        let checksum = Checksum.crc32c(UnsafeRawBufferPointer(body))
        item.storeBytes(of: UInt32(truncatingIfNeeded: body.count).littleEndian, as: UInt32.self)
        item.storeBytes(of: checksum.littleEndian, toByteOffset: 4, as: UInt32.self)
    }
}
