import NIOCore

/// The memory and disk space that are available to the clusters on a node.
///
/// Pings carry these values, so that a leader can reject commands for which a follower has no capacity.
package struct FreeCapacity: Equatable, Sendable {
    /// The available capacity of one resource, either memory or disk space.
    package struct Space: Equatable, Sendable {
        /// The bytes that any cluster may add.
        package var freeBytes: Int
        /// The number of bytes that may be added if the node's reserve is used too. The reserve is capacity that the
        /// node sets aside for new members and for clusters of at most `smallBytes`.
        package var bytesWithReserve: Int
        /// The maximum size in bytes of a cluster that may use the node's reserve, the memory or disk space that the
        /// node withholds from larger clusters.
        package var smallBytes: Int
        /// The size in bytes of retained old revisions above which a cluster should compact those revisions to free
        /// capacity on the node, or 0 if no cluster needs to compact.
        package var historyBytes = 0
        /// The bytes that the node's members use.
        package var usedBytes = 0
        /// Whether the node expects to free capacity soon, so that clients should retry.
        package var isFreeing = false

        package init(freeBytes: Int, bytesWithReserve: Int, smallBytes: Int) {
            self.freeBytes = max(0, freeBytes)
            self.bytesWithReserve = max(0, bytesWithReserve)
            self.smallBytes = smallBytes
        }

        /// Returns the bytes that are available to a cluster that would grow to `size`.
        package func availableBytes(toReach size: Int) -> Int { size <= smallBytes ? bytesWithReserve : freeBytes }
    }

    /// The available memory, or `nil` if the node has no limit or does not report the value.
    package var memory: Space?
    /// The available disk space, or `nil` if the node has no limit or does not report the value.
    package var disk: Space?

    package init() {}
}

extension FreeCapacity: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        for space in [memory, disk] {
            buffer.writeBool(space != nil)
            space?.encode(into: &buffer)
        }
    }

    /// Appends the optional usage fields, which follow the fields of `encode`.
    func encodeAdditions(into buffer: inout ByteBuffer) {
        let used = MemberSize(memoryBytes: memory?.usedBytes ?? 0, diskBytes: disk?.usedBytes ?? 0)
        guard used != .zero else { return }
        buffer.write(.usage)
        used.encode(into: &buffer)
    }

    mutating func readAdditions(from reader: inout WireReader) throws(WireError) {
        guard reader.consumeTag(.usage) else { return }
        let used = try MemberSize(from: &reader)
        memory?.usedBytes = used.memoryBytes
        disk?.usedBytes = used.diskBytes
    }

    package init(from reader: inout WireReader) throws(WireError) {
        memory = try reader.bool() ? try Space(from: &reader) : nil
        disk = try reader.bool() ? try Space(from: &reader) : nil
    }
}

extension FreeCapacity.Space: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        for bytes in [freeBytes, bytesWithReserve, smallBytes, historyBytes] { buffer.writeLittle(UInt64(bytes)) }
        buffer.writeBool(isFreeing)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        // Clamp the values, so that sums of them cannot overflow.
        func bytes() throws(WireError) -> Int { Int(min(try reader.integer(as: UInt64.self), 1 << 56)) }
        self.init(freeBytes: try bytes(), bytesWithReserve: try bytes(), smallBytes: try bytes())
        historyBytes = try bytes()
        isFreeing = try reader.bool()
    }
}
