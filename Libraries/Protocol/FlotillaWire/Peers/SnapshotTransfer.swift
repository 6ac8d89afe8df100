import NIOCore

/// Identifies a snapshot within its cluster by the last entry that it covers. Snapshots with the same name hold the
/// same state.
package struct SnapshotName: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The index of the last entry that the snapshot covers.
    package var index: LogIndex
    /// The term of the last entry that the snapshot covers.
    package var term: Term

    /// Creates a snapshot name from the index and term of the last entry that the snapshot covers.
    package init(index: LogIndex, term: Term) {
        self.index = index
        self.term = term
    }

    /// Orders by index, then by term.
    package static func < (left: SnapshotName, right: SnapshotName) -> Bool {
        (left.index, left.term) < (right.index, right.term)
    }

    package var description: String { "\(index) of term \(term)" }
}

/// A position in a snapshot transfer. A transfer consists of the snapshot file, followed by the live entries in index
/// order, which are older log entries that the state still references.
package enum SnapshotPosition: Equatable, Sendable {
    /// An offset in the file.
    case file(offset: UInt64)
    /// The position after the live entry with this index. Index zero selects the first live entry.
    case entries(after: LogIndex)
}

/// Asks another member of the cluster for a chunk of a snapshot.
///
/// The receiver of a snapshot requests one chunk at a time. The requests limit how much data can arrive before the
/// receiver has written it, and allow an interrupted transfer to resume.
package struct SnapshotRequest: Equatable, Sendable {
    package var address: ConsensusAddress
    package var snapshot: SnapshotName
    /// Where the chunk begins.
    package var position: SnapshotPosition

    package init(address: ConsensusAddress, snapshot: SnapshotName, position: SnapshotPosition) {
        self.address = address
        self.snapshot = snapshot
        self.position = position
    }
}

/// The response to a `SnapshotRequest`.
package struct SnapshotPart: Equatable, Sendable {
    /// The content of a snapshot chunk.
    package enum Content: Equatable, Sendable {
        /// A part of the snapshot file, and the length of the whole file. `bytes` is empty only at the end of the file.
        case file(bytes: ByteBuffer, length: UInt64)
        /// Encoded live entries with their checksums, in ascending order, and whether more follow.
        case entries(ByteBuffer, more: Bool)
        /// The member does not have the requested snapshot, but may have a newer snapshot.
        case gone
    }

    package var address: ConsensusAddress
    package var snapshot: SnapshotName
    /// Where the chunk begins, as in the request.
    package var position: SnapshotPosition
    /// The chunk's data, or `gone` if the member does not have the snapshot.
    package var content: Content

    package init(
        address: ConsensusAddress, snapshot: SnapshotName, position: SnapshotPosition, content: Content
    ) {
        self.address = address
        self.snapshot = snapshot
        self.position = position
        self.content = content
    }
}

extension SnapshotRequest: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        address.encode(into: &buffer)
        snapshot.encode(into: &buffer)
        position.encode(into: &buffer)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(
            address: try ConsensusAddress(from: &reader), snapshot: try SnapshotName(from: &reader),
            position: try SnapshotPosition(from: &reader))
    }
}

extension SnapshotPart: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        address.encode(into: &buffer)
        snapshot.encode(into: &buffer)
        position.encode(into: &buffer)
        content.encode(into: &buffer)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        address = try ConsensusAddress(from: &reader)
        snapshot = try SnapshotName(from: &reader)
        position = try SnapshotPosition(from: &reader)
        content = try Content(from: &reader)
    }
}

extension SnapshotPart.Content: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        switch self {
        case .file(let bytes, let length):
            buffer.writeLittle(UInt8(0))
            buffer.writeLittle(length)
            buffer.writeBlock(bytes)
        case .entries(let bytes, let more):
            buffer.writeLittle(UInt8(1))
            buffer.writeBool(more)
            buffer.writeBlock(bytes)
        case .gone: buffer.writeLittle(UInt8(2))
        }
    }

    package init(from reader: inout WireReader) throws(WireError) {
        switch try reader.integer(as: UInt8.self) {
        case 0:
            let length = try reader.position(as: "length")
            self = .file(bytes: try reader.block(limit: Limits.frameBytes), length: length)
        case 1:
            let more = try reader.bool()
            self = .entries(try reader.block(limit: Limits.frameBytes), more: more)
        case 2: self = .gone
        case let number: throw WireError(.malformed, "unknown content \(number) of a snapshot's part")
        }
    }
}

extension ConsensusAddress: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeIdentifier(cluster)
        buffer.writeIdentifier(sender)
        buffer.writeIdentifier(target)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(cluster: try reader.identifier(), sender: try reader.identifier(), target: try reader.identifier())
    }

    /// The address for the response, with sender and target swapped.
    package var reversed: ConsensusAddress { ConsensusAddress(cluster: cluster, sender: target, target: sender) }
}

extension SnapshotName: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeLittle(index.rawValue)
        buffer.writeLittle(term.rawValue)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(index: try reader.index(), term: try reader.term())
    }
}

extension SnapshotPosition: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        switch self {
        case .file(let offset):
            buffer.writeLittle(UInt8(0))
            buffer.writeLittle(offset)
        case .entries(let index):
            buffer.writeLittle(UInt8(1))
            buffer.writeLittle(index.rawValue)
        }
    }

    package init(from reader: inout WireReader) throws(WireError) {
        switch try reader.integer(as: UInt8.self) {
        case 0: self = .file(offset: try reader.position(as: "offset"))
        case 1: self = .entries(after: try reader.index())
        case let number: throw WireError(.malformed, "unknown position \(number) in a snapshot")
        }
    }
}
