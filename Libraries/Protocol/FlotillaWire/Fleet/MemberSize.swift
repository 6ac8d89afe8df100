import NIOCore

/// The memory and the disk space that one member of a cluster needs.
package struct MemberSize: Equatable, Sendable, WireCodable {
    /// The upper bound to which each size is clamped, so that sums of sizes cannot overflow.
    private static let bytesMax = 1 << 56

    package let memoryBytes: Int
    package let diskBytes: Int

    package static let zero = MemberSize(memoryBytes: 0, diskBytes: 0)

    package init(memoryBytes: Int, diskBytes: Int) {
        self.memoryBytes = min(max(0, memoryBytes), Self.bytesMax)
        self.diskBytes = min(max(0, diskBytes), Self.bytesMax)
    }

    package static func + (left: MemberSize, right: MemberSize) -> MemberSize {
        MemberSize(memoryBytes: left.memoryBytes + right.memoryBytes, diskBytes: left.diskBytes + right.diskBytes)
    }

    /// Subtracts memory and disk space separately, and clamps each result at zero.
    package static func - (left: MemberSize, right: MemberSize) -> MemberSize {
        MemberSize(memoryBytes: left.memoryBytes - right.memoryBytes, diskBytes: left.diskBytes - right.diskBytes)
    }

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeLittle(UInt64(memoryBytes))
        buffer.writeLittle(UInt64(diskBytes))
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(
            memoryBytes: Int(clamping: try reader.integer(as: UInt64.self)),
            diskBytes: Int(clamping: try reader.integer(as: UInt64.self)))
    }
}
