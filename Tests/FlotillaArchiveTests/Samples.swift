import FlotillaStorage
import FlotillaWire
import Foundation
import NIOCore

@testable import FlotillaArchive

/// A test archive in a temporary directory, with helpers that add sample snapshots and logs.
final class Shelf {
    let directory: URL
    let path: String
    let database: ArchiveDatabase
    static let cluster = ClusterID(high: 7, low: 7)

    init() throws {
        directory = URL(filePath: NSTemporaryDirectory()).appending(path: "flotilla-archive-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        path = directory.appending(path: "archive.db").path(percentEncoded: false)
        database = try ArchiveDatabase(path: path, for: .archiving)
    }

    deinit { try? FileManager.default.removeItem(at: directory) }

    /// Returns the metadata of a sample snapshot that ends at `index`.
    static func metadata(
        _ index: LogIndex, of cluster: ClusterID = cluster, time: UInt64 = 0
    ) throws -> SnapshotMetadata {
        let node = try NodeName("n1")
        let member = Member(
            id: ServerID(cluster: try ClusterName("kv"), node: node), uid: ServerUID(high: 1, low: 1),
            nodeID: NodeID(high: 2, low: 2), address: NodeAddress(host: "127.0.0.1", port: 7401))
        return SnapshotMetadata(
            cluster: cluster, index: index, term: 3, time: time == 0 ? index.rawValue * 1_000_000_000 : time,
            machineVersion: 1, machine: "kv", configuration: ClusterConfiguration(members: [member]),
            configurationIndex: .zero)
    }

    /// Returns an encoded sample snapshot file, and the encoded log entries that the snapshot refers to.
    static func stream(
        _ metadata: SnapshotMetadata, live: [LogIndex] = [2, 5], state: String = "state"
    ) throws
        -> (file: ByteBuffer, entries: ByteBuffer)
    {
        var encoder = SnapshotEncoder(metadata, salt: 9)
        var file = encoder.start
        for piece in LiveIndexes(live).encodedPieces() { file.writeImmutableBuffer(try encoder.block(.live(piece))) }
        file.writeImmutableBuffer(try encoder.block(.state(ByteBuffer(string: state))))
        file.writeImmutableBuffer(encoder.end())
        return (file, Self.entries(live.map { ($0, .command, ByteBuffer(string: "entry \($0)")) }))
    }

    /// Encodes log entries. Each entry's timestamp is `seconds` or, by default, its index in seconds.
    static func entries(
        _ entries: [(index: LogIndex, kind: EntryKind, body: ByteBuffer)], term: Term = 3, seconds: UInt64? = nil
    ) -> ByteBuffer {
        var bytes = ByteBuffer()
        for entry in entries {
            let header = EntryHeader(
                kind: entry.kind, bodyLength: UInt32(entry.body.readableBytes), index: entry.index, term: term,
                time: (seconds ?? entry.index.rawValue) * 1_000_000_000,
                bodyChecksum: entry.body.withUnsafeReadableBytes { Checksum.crc32c($0) })
            bytes.writeWithUnsafeMutableBytes(minimumWritableBytes: EntryHeader.byteCount) { memory in
                guard let base = memory.baseAddress else { return 0 }
                header.store(to: base)
                return EntryHeader.byteCount
            }
            bytes.writeImmutableBuffer(entry.body)
        }
        return bytes
    }

    /// Archives a snapshot.
    @discardableResult
    func add(
        _ index: LogIndex, of cluster: ClusterID = cluster, named name: String = "kv", archivedAt: Int64 = 1_000,
        time: UInt64 = 0, isLarge: Bool = false
    ) throws -> Int64? {
        let metadata = try Self.metadata(index, of: cluster, time: time)
        let (file, entries) = try Self.stream(
            metadata, state: isLarge ? String(repeating: "s", count: 1 << 20) : "state")
        let spool = try ChunkSpool(directory: directory.path(percentEncoded: false))
        // Split the file into two chunks, so that tests notice a wrong chunk order.
        var rest = file
        let first = rest.readSlice(length: 40) ?? ByteBuffer()
        for piece in [first, rest] { try spool.append(Chunk(.file, piece, level: 6)) }
        try spool.append(Chunk(.entries, entries, level: 6))
        var snapshot = try ArchivedSnapshot(
            metadata, of: name, configuration: Data("settings".utf8), source: try ServerID("kv@n1"))
        snapshot.fileBytes = Int64(file.readableBytes)
        snapshot.entryBytes = Int64(entries.readableBytes)
        snapshot.entryCount = 2
        snapshot.chunks = 3
        snapshot.storedBytes = spool.byteCount
        snapshot.checksum = Int64(Zlib.checksum(entries, continuing: Zlib.checksum(file)))
        snapshot.archivedAt = archivedAt
        snapshot.rowChecksum = try snapshot.computedRowChecksum()
        return try database.add(snapshot, spool)
    }

    /// Archives the entries in `range` as one log chunk, and returns whether the chunk was added.
    @discardableResult
    func addLog(
        _ range: ClosedRange<UInt64>, of cluster: ClusterID = cluster, term: Term = 3, seconds: UInt64? = nil,
        at now: Date = .now
    ) throws -> Bool {
        let entries = Self.entries(
            range.map { (LogIndex($0), .command, ByteBuffer(string: "entry \($0)")) }, term: term, seconds: seconds)
        return try addLog(entries, of: cluster, at: now)
    }

    @discardableResult
    func addLog(_ entries: ByteBuffer, of cluster: ClusterID = cluster, at now: Date = .now) throws -> Bool {
        guard let stretch = try EntryRange.verify(entries, "sample") else { return false }
        let log = NewLog(
            cluster: cluster, name: try ClusterName("kv"), stretch: stretch,
            chunk: try Chunk(.entries, entries, level: 6))
        return try database.add([log], at: now) == [true]
    }

    /// Records that the cluster had no entry after `index` at the time `second`.
    func cover(_ index: LogIndex, until second: Double, term: Term = 3) throws {
        let mark = LogMark(entry: AppliedEntry(index: index, term: term), time: Date(timeIntervalSince1970: second))
        try database.cover([(Self.cluster, mark)])
    }

    /// Returns the log chunks of all clusters.
    func logs() throws -> [ArchivedLog] { try database.identitiesWithLogs().flatMap { try database.logs(of: $0) } }
}
