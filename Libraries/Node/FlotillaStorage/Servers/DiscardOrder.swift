import FlotillaWire
import NIOCore

/// The in-memory state of a deleted member, which is not in any of the member's files. The node keeps this state
/// together with the files for a few days, so that the cluster can still be restored.
package struct DiscardOrder: Sendable {
    /// The parameters with which the member was created.
    package var creation: ServerCreation
    /// The last entry of the member's Raft log; `nil` if unknown because the member's data was corrupted.
    package var last: (index: LogIndex, term: Term)?
    /// The first index in `entries`. From this index on, `entries` takes precedence over the member's segments.
    package var firstInMemory: LogIndex
    /// The entries from `firstInMemory` on.
    package var entries: [MemoryTable.Region]
    /// When the member was deleted, in nanoseconds since 1970.
    package var time: UInt64

    package init(
        creation: ServerCreation, last: (index: LogIndex, term: Term)?, firstInMemory: LogIndex,
        entries: [MemoryTable.Region], time: UInt64
    ) {
        self.creation = creation
        self.last = last
        self.firstInMemory = firstInMemory
        self.entries = entries
        self.time = time
    }
}

/// The contents of the file `server`, which describes a deleted member whose data the node has kept.
///
/// | offset | bytes | field |
/// | --- | --- | --- |
/// | 0 | 8 | `FLOTGONE` |
/// | 8 | 2 | major version |
/// | 10 | 2 | minor version |
/// | 12 | 4 | CRC32C of all that follows |
/// | 16 | 8 | when the member was deleted, in nanoseconds since 1970 |
/// | 24 | 8 | the first index in the file `entries`, which overrides the segments from that index on |
/// | 32 | 8 | the last index of the log; 0 if unknown |
/// | 40 | 8 | its term |
/// | 48 | 16 | ServerUID |
/// | 64 | | the payload of the record that created the member |
struct DiscardHead {
    static let name = "server"
    private static let magic: UInt64 = 0x454e_4f47_544f_4c46
    private static let major: UInt16 = 1
    private static let byteCountMax = 16 << 20

    var creation: ServerCreation
    var last: (index: LogIndex, term: Term)?
    var firstInMemory: LogIndex
    var time: UInt64

    init(_ order: DiscardOrder) {
        creation = order.creation
        last = order.last
        firstInMemory = order.firstInMemory
        time = order.time
    }

    var encoded: ByteBuffer {
        var body = ByteBuffer()
        body.writeLittle(time)
        body.writeLittle(firstInMemory.rawValue)
        body.writeLittle(last?.index.rawValue ?? 0)
        body.writeLittle(last?.term.rawValue ?? 0)
        body.writeIdentifier(creation.uid)
        WALPayload.encode(.record(.serverCreated(creation)), into: &body)
        var buffer = ByteBuffer()
        buffer.writeLittle(Self.magic)
        buffer.writeLittle(Self.major)
        buffer.writeLittle(UInt16(0))
        buffer.writeLittle(body.withUnsafeReadableBytes { Checksum.crc32c($0) })
        buffer.writeImmutableBuffer(body)
        return buffer
    }

    /// Reads and decodes the file `server` in `directory`.
    init(in directory: String, files: AsyncFiles) async throws(StorageError) {
        let path = "\(directory)/\(Self.name)"
        let bytes = try await asStorageError { () async throws(FileSystemError) in
            try await files.contents(of: path, atMost: Self.byteCountMax)
        }
        func corrupted(_ reason: String) -> StorageError { StorageError(.corrupt, "\(path) is corrupted: \(reason)") }
        var reader = WireReader(bytes)
        do throws(WireError) {
            guard try reader.integer(as: UInt64.self) == Self.magic else {
                throw WireError(.malformed, "another kind of file")
            }
            let major: UInt16 = try reader.integer()
            guard major == Self.major else { throw WireError(.version, "format \(major)") }
            _ = try reader.integer(as: UInt16.self)
            let checksum: UInt32 = try reader.integer()
            let body = reader.rest
            guard body.withUnsafeReadableBytes({ Checksum.crc32c($0) }) == checksum else {
                throw WireError(.malformed, "its checksum does not match")
            }
            time = try reader.integer()
            firstInMemory = try reader.index()
            guard firstInMemory > .zero else { throw WireError(.malformed, "its entries begin at index 0") }
            let index = try reader.index()
            let term = try reader.term()
            last = index > .zero ? (index, term) : nil
            let uid: ServerUID = try reader.identifier()
            guard
                case .record(.serverCreated(let creation)) = try WALPayload.decode(
                    .serverCreated, uid: uid, from: reader.rest)
            else { throw WireError(.malformed, "it names no server") }
            self.creation = creation
        } catch {
            if error.code == .version {
                throw StorageError(
                    .version, "\(path) has \(error.message), this program reads format \(Self.major) only")
            }
            throw corrupted(error.message)
        }
    }
}
