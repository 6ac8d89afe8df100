import FlotillaStorage
import FlotillaWire
import NIOCore

/// The data for a restore: a snapshot and the log after it, or a log from its first entry on.
protocol RestoreSource {
    /// The source's name in messages.
    var label: String { get }
    /// The name of the original cluster.
    var name: String { get }
    /// The ID of the original cluster.
    var identity: ClusterID { get }
    /// The name of the state machine, and the encoded settings with which it was created.
    var machine: String { get }
    var machineConfiguration: ByteBuffer { get }
    /// The snapshot to start from; `nil` if the log is restored from its first entry.
    var snapshot: SnapshotName? { get }
    /// The point up to which the log is restored.
    var target: RestoreTarget { get }
    /// The memory that the state needs if the state was converted from another system, or `nil` for a backup.
    var importedStateBytes: Int? { get }

    /// Verifies each part of the snapshot and passes it to `body`. Finally verifies the snapshot as a whole.
    ///
    /// - Throws: `ArchiveError` with `corrupted`, and any error from `body`.
    func readSnapshot(
        _ body: (SnapshotPart.Content, inout SnapshotVerifier) async throws -> Void
    ) async throws -> (metadata: SnapshotMetadata, state: SnapshotVerifier.State)

    /// Passes batches of verified log entries after the snapshot to `body`, in order, until `body` returns `false`.
    /// Batches may overlap.
    func readLog(_ body: (ByteBuffer) async throws -> Bool) async throws
}

extension RestoreSource {
    var importedStateBytes: Int? { nil }
}

/// A restore source that consists of an archived snapshot and the log chunks after the snapshot.
struct ArchivedSource: RestoreSource {
    let database: any Backups
    let plan: RestorePlan

    var label: String { plan.snapshot.label }
    var name: String { plan.snapshot.cluster }
    /// The ID of the original cluster, or `.none` if the stored ID is invalid. A snapshot with an invalid ID fails
    /// verification, so `.none` is never restored.
    var identity: ClusterID { ClusterID(plan.snapshot.clusterID) ?? .none }
    var machine: String { plan.snapshot.machine }
    var machineConfiguration: ByteBuffer { ByteBuffer(bytes: plan.snapshot.machineConfiguration) }
    var snapshot: SnapshotName? { plan.snapshot.isOrigin ? nil : plan.snapshot.name }
    var target: RestoreTarget { plan.snapshot.isOrigin && plan.target == .snapshot ? .index(LogIndex(1)) : plan.target }

    func readSnapshot(
        _ body: (SnapshotPart.Content, inout SnapshotVerifier) async throws -> Void
    ) async throws -> (metadata: SnapshotMetadata, state: SnapshotVerifier.State) {
        let last = plan.snapshot.chunks - 1
        var position = 0
        return try await ArchiveReader(database: database, snapshot: plan.snapshot).read { kind, bytes, check in
            let length = UInt64(max(0, plan.snapshot.fileBytes))
            try await body(
                kind == .file ? .file(bytes: bytes, length: length) : .entries(bytes, more: position < last), &check)
            position += 1
        }
    }

    func readLog(_ body: (ByteBuffer) async throws -> Bool) async throws {
        if plan.snapshot.isOrigin {
            var first = ByteBuffer()
            try await ArchiveReader(database: database, snapshot: plan.snapshot).read { kind, bytes, _ in
                if kind == .entries { first = bytes }
            }
            guard try await body(first) else { return }
        }
        for log in plan.logs { guard try await body(try database.entries(of: log)) else { return } }
    }
}

/// A restore source that reads the files that a node has kept of a deleted member.
struct DiscardedSource: RestoreSource {
    private static let partBytes = 1 << 20

    let server: DiscardedServer
    let target: RestoreTarget

    /// Creates a source, after checking that the member's files contain the target index.
    ///
    /// - Parameter target: the point up to which the log is restored; `nil` for the whole log.
    /// - Throws: `ArchiveError` if the log is empty, or lacks entries that are needed.
    init(_ server: DiscardedServer, to target: RestoreTarget?) throws(ArchiveError) {
        guard server.lastIndex > .zero else {
            throw ArchiveError(.notFound, "nothing of the log of \(server.creation.id) is in \(server.path)")
        }
        if let lack = server.lack, target == nil {
            throw ArchiveError(
                .corrupted,
                """
                the data of \(server.creation.id) is incomplete: \(lack). Entries through \(server.lastIndex) are \
                available; restore them with --to-index \(server.lastIndex)
                """)
        }
        if let snapshot = server.snapshot, case .index(let index)? = target, index < snapshot.index {
            throw ArchiveError(
                .notFound,
                "\(server.creation.id) had a snapshot through entry \(snapshot.index), and nothing before that")
        }
        if case .index(let index)? = target, index > server.lastIndex {
            throw ArchiveError(
                .notFound, "only entries through \(server.lastIndex) of \(server.creation.id) are in \(server.path)")
        }
        self.server = server
        self.target = target ?? .index(server.lastIndex)
    }

    var label: String { "what \(server.creation.id) had" }
    var name: String { server.creation.clusterName.description }
    var identity: ClusterID { server.creation.clusterID }
    var machine: String { server.creation.machine }
    var machineConfiguration: ByteBuffer { server.creation.machineConfiguration }
    var snapshot: SnapshotName? { server.snapshot.map { SnapshotName(index: $0.index, term: $0.term) } }

    func readSnapshot(
        _ body: (SnapshotPart.Content, inout SnapshotVerifier) async throws -> Void
    ) async throws -> (metadata: SnapshotMetadata, state: SnapshotVerifier.State) {
        guard let file = server.snapshot else { throw ArchiveError(.notFound, "\(label) has no snapshot") }
        var check = SnapshotVerifier(length: file.bytes, label: label, keepsPieces: true)
        var offset: UInt64 = 0
        while offset < file.bytes {
            let bytes = try await server.bytes(of: file, at: offset)
            guard bytes.readableBytes > 0 else { throw ArchiveError(.corrupted, "\(file.path) is truncated") }
            offset += UInt64(bytes.readableBytes)
            try check.verify(file: bytes)
            try await body(.file(bytes: bytes, length: file.bytes), &check)
            _ = check.drainPieces()
        }
        var rest = try await server.liveIndexes(of: file).ascending[...]
        while !rest.isEmpty {
            var entries = ByteBuffer()
            while let next = rest.first {
                let entry = try await server.entry(at: next)
                guard entries.readableBytes == 0 || entries.readableBytes + entry.readableBytes <= Self.partBytes else {
                    break
                }
                entries.writeImmutableBuffer(entry)
                rest.removeFirst()
            }
            try check.verify(entries: entries)
            try await body(.entries(entries, more: !rest.isEmpty), &check)
        }
        return (try check.finish(), check.state)
    }

    /// Checks that the cluster can be restored as it was at the target time.
    ///
    /// - Throws: `ArchiveError` with `notFound` if the snapshot is later, or if entries up to that time may be missing.
    ///   With `invalid` if the timestamps don't show reliably which entries existed then.
    func checkMoment() async throws {
        guard case .time(let moment) = target, moment < Limits.entryTime else { return }
        if let snapshot = server.snapshot, try await server.time(of: snapshot) > moment {
            throw ArchiveError(
                .notFound,
                """
                \(server.creation.id) had a snapshot through entry \(snapshot.index), which is later than the \
                requested time, and nothing before that
                """)
        }
        var check = RestoreTimeCheck(moment)
        var last: UInt64 = 0
        try await readLog { entries in
            last = try EntryRange.verify(entries, label)?.lastTime ?? last
            return try check.look(at: entries)
        }
        if let lack = server.lack, last <= moment {
            throw ArchiveError(
                .notFound,
                """
                the data of \(server.creation.id) is incomplete: \(lack). The missing entries may be from the \
                requested time or earlier; restore the available entries with --to-index \(server.lastIndex)
                """)
        }
        try check.finish(name)
    }

    func readLog(_ body: (ByteBuffer) async throws -> Bool) async throws {
        var next = (server.snapshot?.index ?? .zero).next
        while next <= server.lastIndex {
            let entries = try await server.entries(from: next)
            guard let stretch = try EntryRange.verify(entries, label) else { return }
            next = stretch.last.next
            guard try await body(entries) else { return }
        }
    }
}
