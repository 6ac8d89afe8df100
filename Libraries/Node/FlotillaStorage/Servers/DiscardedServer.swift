import FlotillaWire
import NIOCore

/// Reads the data that a node has kept of a deleted member. A cluster can be restored from this data.
package struct DiscardedServer: Sendable {
    static let entriesName = "entries"
    /// The maximum length of the file `entries`.
    private static let entriesBytesMax = Int(UInt32.max)

    /// The path of the directory that holds the deleted member's data.
    package let path: String
    /// The parameters with which the member was created.
    package let creation: ServerCreation
    /// When the member was deleted, in nanoseconds since 1970.
    package let time: UInt64
    /// The member's newest snapshot; `nil` if it has none.
    package let snapshot: SnapshotFile?
    /// The index of the last available log entry. The last few entries may never have been committed, in which case no
    /// client was told that they were applied.
    package let lastIndex: LogIndex
    /// A description of what is missing or corrupted in the member's data; `nil` if the data is complete.
    package let lack: String?
    private let segments: SegmentSet
    /// The entries from the file `entries`, and the index of the first of these entries. Earlier entries are in
    /// segments.
    private let tail: (first: LogIndex, entries: [ByteBuffer])
    private let files: AsyncFiles
    private let reader: SegmentReader

    /// Opens the directory that holds a deleted member's data.
    ///
    /// - Throws: `corrupt` if the file `server` can't be read, `version` for an unsupported format version, and errors
    ///   of the file system.
    package init(in directory: String, files: AsyncFiles) async throws(StorageError) {
        let head = try await DiscardHead(in: directory, files: files)
        let uid = head.creation.uid
        path = directory
        creation = head.creation
        time = head.time
        self.files = files
        reader = SegmentReader(servers: String(directory.dropLast("/\(uid)".count)), files: files)
        let place = SnapshotDirectory(path: directory, server: uid, cluster: creation.clusterID)
        // Lock the file `server`, so that the node does not delete the directory while this process runs.
        try await asStorageError { () async throws(FileSystemError) in
            _ = try await files.perform(.lock(try await files.open("\(directory)/\(DiscardHead.name)")))
        }
        let snapshots = try await SnapshotSet.load(directory: place, files: files).set
        snapshot = snapshots.newestSnapshot
        var segments = try await SegmentSet.load(directory: directory, uid: uid, files: files).set
        // Ignore segments that were received with a snapshot that does not exist, as recovery would.
        _ = segments.dropInstalled(
            exceptFor: snapshot?.index ?? .zero, term: snapshot?.term ?? .zero, corrupted: snapshots.corrupted)
        segments.truncate(from: head.firstInMemory)
        // The reader derives the paths of segments from the member's ID.
        guard segments.segments.isEmpty || directory.hasSuffix("/\(uid)") else {
            throw StorageError(.gone, "\(directory) must be named \(uid), which is its member ID")
        }
        self.segments = segments
        tail = (head.firstInMemory, try await Self.entries(in: directory, from: head.firstInMemory, files))
        let floor = snapshot?.index ?? .zero
        let inSegments = segments.lastIndex(behind: floor)
        let hasTail = !tail.entries.isEmpty && tail.first <= inSegments.next
        lastIndex = hasTail ? max(inSegments, tail.first + (tail.entries.count - 1)) : inSegments
        if let corrupted = snapshots.corrupted.first(where: { $0.kind == .snapshot && $0.index > floor }) {
            lack = "its newest snapshot, \(corrupted.path), is corrupted"
        } else if let last = head.last {
            lack = last.index > lastIndex ? "its log went through entry \(last.index)" : nil
        } else {
            lack = "it was incomplete when it was deleted"
        }
    }

    /// Reads the file `entries`, and stops before the first entry that is corrupted or out of sequence.
    private static func entries(
        in directory: String, from first: LogIndex, _ files: AsyncFiles
    ) async throws(StorageError) -> [ByteBuffer] {
        let path = "\(directory)/\(entriesName)"
        let bytes = try await asStorageError { () async throws(FileSystemError) in
            // Treat a missing file as empty. The file is not synced, so a power failure soon after the deletion may
            // have destroyed it.
            try await files.size(path) == nil ? ByteBuffer() : files.contents(of: path, atMost: entriesBytesMax)
        }
        var entries: [ByteBuffer] = []
        var rest = bytes
        while let header = rest.withUnsafeReadableBytes({ try? EntryHeader.verify($0) }),
            header.index == first + entries.count, let entry = rest.readSlice(length: header.entryLength)
        {
            entries.append(entry)
        }
        return entries
    }

    /// Returns the position in `tail.entries` of the entry at `index`, or `nil` if `tail` does not contain the entry.
    private func place(of index: LogIndex) -> Int? {
        guard index >= tail.first, index - tail.first < tail.entries.count else { return nil }
        return index - tail.first
    }

    /// Reads consecutive entries from an index on.
    ///
    /// - Returns: at least one entry, or an empty buffer if `index` is greater than `lastIndex`.
    package func entries(from index: LogIndex) async throws(StorageError) -> ByteBuffer {
        guard index <= lastIndex else { return ByteBuffer() }
        var entries = ByteBuffer()
        if let place = place(of: index) {
            for entry in tail.entries[place...] {
                guard entries.readableBytes == 0 || entries.readableBytes + entry.readableBytes <= Self.readBytes else {
                    break
                }
                entries.writeImmutableBuffer(entry)
            }
            return entries
        }
        let slices = segments.slices(from: index, through: min(lastIndex, tail.first.previous))
        do throws(SegmentReadError) {
            for region in try await reader.entries(slices, maxBytes: Self.readBytes) {
                entries.writeImmutableBuffer(region.bytes)
            }
            return entries
        } catch { throw StorageError(error) }
    }

    /// Reads one entry that the snapshot needs.
    ///
    /// - Throws: `corrupt` if the entry is missing or corrupted, and other read errors.
    package func entry(at index: LogIndex) async throws(StorageError) -> ByteBuffer {
        if let place = place(of: index) { return tail.entries[place] }
        if let segment = segments.lookUp(index) {
            switch await reader.entry(at: index, in: segment) {
            case .entry(let entry): return entry
            case .missing: break
            case .unreadable(let error): throw StorageError(error)
            }
        }
        throw StorageError(
            .corrupt, "entry \(index), which the snapshot of \(creation.id) needs, is in none of its files")
    }

    /// Reads bytes of the snapshot's file from an offset on.
    package func bytes(of snapshot: SnapshotFile, at offset: UInt64) async throws(StorageError) -> ByteBuffer {
        try await SnapshotReader.with(snapshot, files: files) { (reader) async throws(StorageError) in
            try await reader.read(at: offset, count: Self.readBytes)
        }
    }

    /// Returns the leader's timestamp in the last entry that the snapshot covers, in nanoseconds since 1970.
    package func time(of snapshot: SnapshotFile) async throws(StorageError) -> UInt64 {
        try await SnapshotReader.with(snapshot, files: files) { $0.metadata.time }
    }

    /// The indexes of the entries that the snapshot needs.
    package func liveIndexes(of snapshot: SnapshotFile) async throws(StorageError) -> LiveIndexes {
        try await SnapshotReader.with(snapshot, files: files) { (reader) async throws(StorageError) in
            try await reader.liveIndexes()
        }
    }

    private static let readBytes = 1 << 20
}
