import NIOCore

/// How much the clusters on a node may grow. Pings carry it, so that a leader can refuse what a follower has no room for.
package struct Room: Equatable, Sendable {
    /// The room in memory or on disk.
    package struct Space: Equatable, Sendable {
        /// The bytes that any cluster may add.
        package var freeBytes: Int
        /// The same with the reserve, which is for small clusters and new members.
        package var bytesWithReserve: Int
        /// A cluster is small up to this size.
        package var smallBytes: Int
        /// A cluster with more history than this should drop some; 0 while none should.
        package var historyBytes = 0
        /// Whether the node expects more room in a moment, so that clients should try again.
        package var isFreeing = false

        package init(freeBytes: Int, bytesWithReserve: Int, smallBytes: Int) {
            self.freeBytes = max(0, freeBytes)
            self.bytesWithReserve = max(0, bytesWithReserve)
            self.smallBytes = smallBytes
        }
    }

    /// `nil` where the node has no limit, or does not report it.
    package var memory: Space?
    package var disk: Space?

    package init() {}
}

extension Room: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        for space in [memory, disk] {
            buffer.writeBool(space != nil)
            space?.encode(into: &buffer)
        }
    }

    package init(from reader: inout WireReader) throws(WireError) {
        memory = try reader.bool() ? try Space(from: &reader) : nil
        disk = try reader.bool() ? try Space(from: &reader) : nil
    }
}

extension Room.Space: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        for bytes in [freeBytes, bytesWithReserve, smallBytes, historyBytes] { buffer.writeLittle(UInt64(bytes)) }
        buffer.writeBool(isFreeing)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        func bytes() throws(WireError) -> Int { Int(clamping: try reader.integer(as: UInt64.self)) }
        self.init(freeBytes: try bytes(), bytesWithReserve: try bytes(), smallBytes: try bytes())
        historyBytes = try bytes()
        isFreeing = try reader.bool()
    }
}
