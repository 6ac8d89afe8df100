import FlotillaWire
import NIOCore

/// The data of a deleted server that is in none of its files. The node keeps it with these files for some days.
package struct DiscardOrder: Sendable {
    /// The creation of the server.
    package var creation: ServerCreation
    /// The last entry of its log; `nil` if unknown, because the server was damaged.
    package var last: (index: LogIndex, term: Term)?
    /// The index from which on `entries` counts, and not what segments contain.
    package var firstInMemory: LogIndex
    /// The entries from `firstInMemory` on.
    package var entries: [MemoryTable.Region]
    /// When it was deleted, in nanoseconds since 1970.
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

/// The file `server` of a discarded server.
///
/// | offset | bytes | field |
/// | --- | --- | --- |
/// | 0 | 8 | `FLOTGONE` |
/// | 8 | 2 | major version |
/// | 10 | 2 | minor version |
/// | 12 | 4 | CRC32C of all that follows |
/// | 16 | 8 | when the server was deleted, in nanoseconds since 1970 |
/// | 24 | 8 | the first index in the file `entries`, from which on segments don't count |
/// | 32 | 8 | the last index of the log; 0 if unknown |
/// | 40 | 8 | its term |
/// | 48 | 16 | ServerUID |
/// | 64 | | the payload of the record that created the server |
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

    /// Reads the file in a directory.
    init(in directory: String, files: AsyncFiles) async throws(StorageError) {
        let path = "\(directory)/\(Self.name)"
        let bytes = try await asStorageError { () async throws(FileSystemError) in
            try await files.contents(of: path, atMost: Self.byteCountMax)
        }
        func damaged(_ reason: String) -> StorageError { StorageError(.corrupt, "\(path) is corrupted: \(reason)") }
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
            throw damaged(error.message)
        }
    }
}
