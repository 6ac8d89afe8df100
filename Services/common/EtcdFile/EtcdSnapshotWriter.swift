import Crypto
import NIOCore

/// Collects the keys and leases of a store at one revision, and produces a snapshot that etcd can restore.
///
/// etcd orders records by revision, so the records wait in a temporary file, and only an index is held in memory. All
/// methods may block on that file.
package struct EtcdSnapshotWriter: Sendable {
    private struct Records: BucketContents {
        struct Entry {
            var revision: Int64
            var offset: Int
            var length: UInt32
            var place: UInt32 = 0
            var isDeletion: Bool

            var name: RecordName { RecordName(revision: revision, place: Int64(place), isDeletion: isDeletion) }
        }

        let file: PlainFile
        var entries: [Entry] = []

        var count: Int { entries.count }
        func byteCount(at index: Int) -> Int { entries[index].name.byteCount + Int(entries[index].length) }
        func key(at index: Int) -> ByteBuffer { entries[index].name.encoded }
        func value(at index: Int) throws -> ByteBuffer {
            try file.read(at: entries[index].offset, count: Int(entries[index].length))
        }
    }

    private struct Leases: BucketContents {
        let records: [LeaseRecord]

        var count: Int { records.count }
        func byteCount(at index: Int) -> Int { 8 + records[index].encoded.readableBytes }
        func key(at index: Int) -> ByteBuffer { ByteBuffer(integer: records[index].id) }
        func value(at index: Int) -> ByteBuffer { records[index].encoded }
    }

    /// The memory that the writer needs for each record, and for each lease.
    package static let recordBytes = MemoryLayout<Records.Entry>.stride
    package static let leaseBytes = 64

    private let revision: Int64
    private var records: Records
    private var unwritten = ByteBuffer()
    private var leases: [Int64: Int64] = [:]

    /// - Parameter file: An empty temporary file.
    package init(revision: Int64, recordCount: Int, file: PlainFile) {
        self.revision = revision
        records = Records(file: file)
        records.entries.reserveCapacity(recordCount + 1)
    }

    package mutating func add(_ lease: LeaseRecord) { leases[lease.id] = lease.seconds }

    /// Adds a put. The records of one revision keep the order in which they are added.
    package mutating func add(_ record: KeyRecord) throws {
        // A lease that is not added has ended since the revision, and so gets the shortest TTL.
        if record.lease != 0 { leases[record.lease] = leases[record.lease] ?? 2 }
        try add(record, at: record.revision, isDeletion: false)
    }

    /// Adds a deletion in the snapshot's own revision, which a watch from that revision must receive.
    package mutating func addDeletion(of key: ByteBuffer) throws {
        try add(KeyRecord(key: key), at: revision, isDeletion: true)
    }

    private mutating func add(_ record: KeyRecord, at revision: Int64, isDeletion: Bool) throws {
        let start = unwritten.readableBytes
        record.encode(into: &unwritten)
        records.entries.append(
            Records.Entry(
                revision: revision, offset: records.file.byteCount + start,
                length: UInt32(unwritten.readableBytes - start), isDeletion: isDeletion))
        guard unwritten.readableBytes >= 256 << 10 else { return }
        try records.file.append(unwritten)
        unwritten.clear()
    }

    package mutating func finish() throws -> EtcdSnapshotStream {
        try records.file.append(unwritten)
        records.entries.sort { ($0.revision, $0.offset) < ($1.revision, $1.offset) }
        if records.entries.last?.revision != revision {
            // etcd's tools take the revision from the last record.
            records.entries.append(Records.Entry(revision: revision, offset: 0, length: 0, isDeletion: false))
        }
        for index in records.entries.indices.dropFirst()
        where records.entries[index].revision == records.entries[index - 1].revision {
            records.entries[index].place = records.entries[index - 1].place + 1
        }
        let sorted = leases.map { LeaseRecord(id: $0, seconds: $1) }.sorted {
            UInt64(bitPattern: $0.id) < UInt64(bitPattern: $1.id)
        }
        let compaction = RecordName(revision: revision).encoded
        let meta = ["finishedCompactRev", "scheduledCompactRev"].map { (ByteBuffer(string: $0), compaction) }
        return EtcdSnapshotStream(
            BoltWriter([("key", records), ("lease", Leases(records: sorted)), ("meta", ListedContents(elements: meta))])
        )
    }
}

/// The bytes of an etcd snapshot.
package struct EtcdSnapshotStream: Sendable {
    private var database: BoltWriter
    /// The hash of the bytes so far, or `nil` after the hash has been returned.
    private var hash: SHA256? = SHA256()

    fileprivate init(_ database: BoltWriter) { self.database = database }

    /// The size of the snapshot without the hash at its end.
    package var byteCount: Int { database.byteCount }

    /// Returns about 256 KiB of pages, then the hash, and then `nil`. May block.
    package mutating func next() throws -> ByteBuffer? {
        var bytes = ByteBuffer()
        while bytes.readableBytes < 256 << 10, try database.writeNext(into: &bytes) {}
        guard bytes.readableBytes > 0 else { return hash.take().map { ByteBuffer(bytes: $0.finalize()) } }
        bytes.withUnsafeReadableBytes { hash?.update(bufferPointer: $0) }
        return bytes
    }
}
