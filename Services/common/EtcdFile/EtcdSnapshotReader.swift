import Crypto
import NIOCore

/// The current keys and the leases of an etcd snapshot, which is a bbolt database followed by its SHA-256 hash.
///
/// The initializer verifies the whole file. Errors in the file are thrown as `EtcdFileError`.
package struct EtcdSnapshotReader {
    private static let hashBytes = 32
    private static let newestVersion = [3, 7]

    /// The revision that etcd would report after restoring the file.
    package private(set) var revision: Int64 = 1
    package private(set) var leases: [LeaseRecord] = []
    package private(set) var hasAuthentication = false
    package private(set) var keyCount = 0
    /// Whether the file ends with a hash, as the files of `etcdctl snapshot save` do.
    package let hasHash: Bool

    private let database: BoltReader
    private let keys: BoltReader.Bucket?
    /// For each record of the bucket `key`, whether the record is the current version of an existing key.
    private var isCurrent: [Bool] = []

    /// - Parameter progress: Called frequently with the number of records that have been read.
    package init(_ source: any ByteSource, checksHash: Bool = true, progress: (Int) -> Void = { _ in }) throws {
        database = try BoltReader(source)
        hasHash = source.byteCount % 512 == Self.hashBytes
        guard hasHash || !checksHash else {
            throw EtcdFileError(
                "it has no hash, so it is truncated or was not written by `etcdctl snapshot save`. "
                    + "To import the database file of a member that was stopped with SIGTERM, add --skip-hash-check")
        }
        if checksHash { try Self.checkHash(of: source) }
        let buckets = try database.buckets(named: ["key", "lease", "meta", "auth"])
        keys = buckets["key"]
        guard keys != nil, buckets["meta"] != nil else {
            throw EtcdFileError("it is a bbolt database, but lacks etcd's buckets 'key' and 'meta'")
        }
        try readMeta(buckets["meta"])
        try readLeases(buckets["lease"])
        try database.visit(buckets["auth"]) { element in
            if String(buffer: element.key) == "authEnabled" {
                hasAuthentication = element.value.readableBytesView.first == 1
            }
        }
        try findCurrentRecords(progress)
    }

    /// Calls `body` with the current version of each key, in the order of the revisions.
    package func visitKeys(_ body: (KeyRecord) throws -> Void) throws {
        var number = 0
        try database.visit(keys) { element in
            guard number < isCurrent.count else { throw EtcdFileError("it was modified while it was being read") }
            if isCurrent[number], let record = try Self.decode(element).record { try body(record) }
            number += 1
        }
    }

    private static func checkHash(of source: any ByteSource) throws {
        var hash = SHA256()
        let end = source.byteCount - hashBytes
        for offset in stride(from: 0, to: end, by: 1 << 20) {
            try source.read(at: offset, count: min(1 << 20, end - offset)).withUnsafeReadableBytes {
                hash.update(bufferPointer: $0)
            }
        }
        guard try source.read(at: end, count: hashBytes).readableBytesView.elementsEqual(hash.finalize()) else {
            throw EtcdFileError("it is corrupted: its SHA-256 hash does not match")
        }
    }

    private mutating func readMeta(_ bucket: BoltReader.Bucket?) throws {
        try database.visit(bucket) { element in
            switch String(buffer: element.key) {
            case let key where key == "scheduledCompactRev" || key == "finishedCompactRev":
                // Older releases of etcd compact a final deletion away, so the last record can be earlier.
                guard let name = RecordName(decoding: element.value) else {
                    throw EtcdFileError("its \(key) is invalid")
                }
                revision = max(revision, name.revision)
            case "storageVersion":
                let version = String(buffer: element.value).split(separator: ".").prefix(2).compactMap { Int($0) }
                guard version.count == 2 else { throw EtcdFileError("its storageVersion is invalid") }
                guard Self.newestVersion.lexicographicallyPrecedes(version) else { return }
                throw EtcdFileError(
                    "it was written by etcd \(version[0]).\(version[1]), and releases up to 3.7 are supported")
            default: break
            }
        }
    }

    private mutating func readLeases(_ bucket: BoltReader.Bucket?) throws {
        try database.visit(bucket) { element in
            guard let lease = LeaseRecord(decoding: element.value), element.key == ByteBuffer(integer: lease.id) else {
                throw EtcdFileError("page \(element.page) has an invalid lease")
            }
            leases.append(lease)
        }
    }

    private mutating func findCurrentRecords(_ progress: (Int) -> Void) throws {
        var numbers: [[UInt8]: Int] = [:]
        try database.visit(keys) { element in
            let (name, record) = try Self.decode(element)
            revision = max(revision, name.revision)
            if let record {
                let key = [UInt8](record.key.readableBytesView)
                let old =
                    name.isDeletion
                    ? numbers.removeValue(forKey: key) : numbers.updateValue(isCurrent.count, forKey: key)
                if let old { isCurrent[old] = false }
            }
            isCurrent.append(record != nil && !name.isDeletion)
            if isCurrent.count.isMultiple(of: 4_096) { progress(isCurrent.count) }
        }
        keyCount = numbers.count
    }

    /// Decodes an element of the bucket `key`. The record is `nil` if the element only marks a revision, as after
    /// `--bump-revision`.
    private static func decode(_ element: BoltReader.Element) throws -> (name: RecordName, record: KeyRecord?) {
        guard let name = RecordName(decoding: element.key) else {
            throw EtcdFileError("page \(element.page) has a record with an invalid revision")
        }
        guard element.value.readableBytes > 0 else { return (name, nil) }
        guard let record = KeyRecord(decoding: element.value), record.key.readableBytes > 0,
            name.isDeletion
                || record.revision == name.revision && record.createRevision > 0
                    && record.createRevision <= record.revision
                    && (1...RecordName.revisionMax).contains(record.version)
        else { throw EtcdFileError("page \(element.page) has an invalid record at revision \(name.revision)") }
        return (name, record)
    }
}
