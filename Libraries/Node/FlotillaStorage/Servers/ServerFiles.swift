import FlotillaWire

/// The files of one member: its segments and its snapshots.
package struct ServerFiles: Sendable {
    /// The segments, which hold the entries that are no longer in memory.
    package var segments: SegmentSet
    /// The snapshots and checkpoints.
    package var snapshots: SnapshotSet
    /// The metadata of the newest snapshot; `nil` if the member has no snapshot.
    package var metadata: SnapshotMetadata?
    /// The first entry after the segments that the snapshot needs or does not cover; `nil` before `findDeadEntries`.
    var firstUnflushedLiveIndex: LogIndex?

    package init(uid: ServerUID, directory: SnapshotDirectory) {
        segments = SegmentSet(uid: uid)
        snapshots = SnapshotSet(directory: directory)
    }
}

/// The directory `servers` in a node's data directory. It contains one subdirectory per member, named after the
/// member's UID.
package struct ServersDirectory: Sendable {
    package let path: String
    private let files: AsyncFiles

    /// The directory `servers` in a data directory.
    package init(of dataDirectory: String, files: AsyncFiles) {
        path = "\(dataDirectory)/servers"
        self.files = files
    }

    /// The files of all members.
    package struct Contents: Sendable {
        /// The files by member.
        package var servers: [ServerUID: ServerFiles] = [:]
        /// All corruption that was found, including harmless corruption.
        package var corruptions: [Corruption] = []
    }

    /// Loads the segments and snapshots of all members, and deletes unfinished files. Loading can be interrupted at any
    /// point and repeated.
    ///
    /// - Parameter progress: called before each member is loaded, with the number of members loaded so far.
    package func load(_ progress: (RecoveryProgress) -> Void = { _ in }) async throws(StorageError) -> Contents {
        var contents = Contents()
        let all = try await servers()
        for (place, uid) in all.enumerated() {
            progress(.servers(place, of: all.count))
            let directory = SegmentFormat.directory(of: uid, in: path)
            do throws(StorageError) {
                let (server, corruptions) = try await StorageError.retryingReads { () async throws(StorageError) in
                    try await load(uid, in: directory)
                }
                contents.servers[uid] = server
                contents.corruptions += corruptions
            } catch {
                // Report an unreadable directory as corruption of this member only, as for an unreadable file. The
                // directory's contents are left unchanged.
                guard error.isOfCorruption else { throw error }
                contents.corruptions.append(
                    Corruption(file: directory, offset: 0, kind: .directory, server: uid, isRefusal: true))
            }
        }
        return contents
    }

    private func load(
        _ uid: ServerUID, in directory: String
    ) async throws(StorageError) -> (server: ServerFiles, corruptions: [Corruption]) {
        let loaded = try await SegmentSet.load(directory: directory, uid: uid, files: files)
        // Pass no cluster ID, because the ID is known only after the write-ahead log has been read.
        var server = ServerFiles(uid: uid, directory: SnapshotDirectory(path: directory, server: uid, cluster: .none))
        server.segments = loaded.set
        let (snapshots, found) = try await SnapshotSet.load(directory: server.snapshots.directory, files: files)
        server.snapshots = snapshots
        try await keepSnapshotWithMetadata(of: &server)
        var corruptions = loaded.corruptions + Self.serious(found, in: server.snapshots)
        if server.metadata == nil, let newest = snapshots.newestSnapshot {
            do throws(StorageError) {
                server.metadata = try await StorageError.retryingReads { () async throws(StorageError) in
                    try await SnapshotSummary.metadata(of: newest, files: files)
                }
            } catch {
                guard error.isOfCorruption else { throw error }
                corruptions.append(
                    Corruption(file: newest.path, offset: 0, kind: .snapshotBlock, server: uid, isRefusal: true))
            }
        }
        try await dropOrphans(of: &server, in: directory)
        return (server, corruptions)
    }

    /// Uses the newest snapshot even though it is corrupted, if its metadata can be read. The member then knows the
    /// cluster configuration and where its Raft log begins, so it can vote until it is replaced. Its state machine will
    /// fail to restore the snapshot.
    private func keepSnapshotWithMetadata(of server: inout ServerFiles) async throws(StorageError) {
        guard let file = server.snapshots.corrupted.last(where: { $0.kind == .snapshot }),
            file.index > server.snapshots.newestSnapshot?.index ?? .zero
        else { return }
        do throws(StorageError) {
            let metadata = try await SnapshotSummary.metadata(of: file, files: files)
            guard metadata.index == file.index, metadata.term == file.term else { return }
            server.metadata = metadata
        } catch {
            guard error.code == .corrupt || error.isOfCorruption else { throw error }
            return
        }
        // The number of entries that the snapshot needs is unknown. Assume that it needs all entries, so that no entry
        // is dropped.
        server.snapshots.insert(
            SnapshotFile(
                directory: file.directory, kind: file.kind, index: file.index, term: file.term, bytes: file.bytes,
                liveCount: Int(clamping: file.index.rawValue)))
    }

    /// Returns only the corruption of snapshots that the member needs. Checkpoints, and snapshots that a newer snapshot
    /// has replaced, are not needed.
    private static func serious(_ corruptions: [Corruption], in snapshots: SnapshotSet) -> [Corruption] {
        let newest = snapshots.newestSnapshot?.index ?? .zero
        let needed = snapshots.corrupted.filter { $0.kind == .snapshot && $0.index > newest }.map(\.path)
        return corruptions.filter { needed.contains($0.file) }
    }

    /// Deletes the segments that were received together with a snapshot whose transfer was never completed.
    private func dropOrphans(of server: inout ServerFiles, in directory: String) async throws(StorageError) {
        let newest = server.snapshots.newestSnapshot
        let dropped = server.segments.dropInstalled(
            exceptFor: newest?.index ?? .zero, term: newest?.term ?? .zero, corrupted: server.snapshots.corrupted)
        try await SegmentFiles(directory: directory, uid: server.segments.uid, files: files).remove(dropped)
    }

    private func servers() async throws(StorageError) -> [ServerUID] {
        do throws(FileSystemError) {
            return try await files.list(path).compactMap { ServerUID($0) }.sorted()
        } catch {
            if error.isNotFound { return [] }
            throw StorageError(error)
        }
    }
}

extension ServerFiles {
    /// The state in the member's snapshot and segments, on top of which recovery replays the write-ahead log.
    var base: RecoveredBase {
        var base = RecoveredBase()
        if let metadata {
            base.snapshot = SnapshotName(index: metadata.index, term: metadata.term)
            base.snapshotConfiguration = (metadata.configurationIndex, metadata.configuration)
            base.lastTime = metadata.time
        }
        let floor = base.snapshot.index
        let last = segments.lastIndex(behind: floor)
        base.lastIndex = last > floor ? last : segments.lastShown(through: floor)
        if isInstalled { base.lastIndex = max(base.lastIndex, floor) }
        guard last > floor else { return base }
        base.termRuns = segments.terms(behind: floor).map { ($0.first, $0.term) }
        base.configurations = segments.configurations(behind: floor).map { ($0.index, $0.configuration) }
        base.lastTime = max(base.lastTime, segments.lookUp(last)?.lastTime ?? 0)
        return base
    }

    /// Whether segments were received together with the newest snapshot, and no newer segment hides the entries that
    /// the snapshot needs.
    private var isInstalled: Bool {
        guard let metadata else { return false }
        let kind = Segment.Kind.installed(index: metadata.index, term: metadata.term)
        guard let installed = segments.segments.last(where: { $0.kind == kind }) else { return false }
        // A newer segment from an interrupted flush may hide some of the received entries. In that case the write-ahead
        // log still contains those entries.
        return !segments.segments.contains { $0.isNewer(than: installed) && $0.hiding.from <= metadata.index }
    }

    /// Hides the entries in segments that are no longer part of the member's Raft log, and assigns the cluster ID to
    /// the snapshots. Called after the write-ahead log has been replayed.
    mutating func reconcile(with server: RecoveredServer) {
        segments.truncate(from: server.firstUnflushedIndex)
        snapshots = snapshots.belonging(to: server.creation.clusterID)
    }
}

extension RecoveredServer {
    /// Returns a report for each item of data that must exist according to the write-ahead log but is missing from the
    /// member's files.
    ///
    /// - Parameter directory: the path to name in the reports.
    func missingData(in directory: String) -> [Corruption] {
        var corruptions: [Corruption] = []
        let uid = creation.uid
        if let floor = snapshotFloor, floor.index > files?.metadata?.index ?? .zero {
            corruptions.append(Corruption(file: directory, offset: 0, kind: .snapshotMissing, server: uid))
        }
        for gap in files?.segments.gaps(behind: snapshot.index) ?? [] {
            // Exclude the part of the gap between segments whose entries the write-ahead log contains. Such a gap
            // arises when recovery replays a truncation, which invalidates flushed segments but not the repaired
            // segments that follow them.
            let isInLog = gap.upperBound <= entries.lastIndex
            let end = isInLog ? min(gap.upperBound, entries.firstIndex.previous) : gap.upperBound
            guard gap.lowerBound <= end else { continue }
            corruptions.append(
                Corruption(file: directory, offset: 0, kind: .gap, server: uid, entries: gap.lowerBound...end))
        }
        let last = max(entries.lastIndex, snapshot.index)
        // Don't report a missing end if a snapshot has replaced the Raft log, because the replaced log may have been
        // longer.
        if knownEnd > last, !wasSuperseded {
            corruptions.append(
                Corruption(file: directory, offset: 0, kind: .endMissing, server: uid, entries: last.next...knownEnd))
        }
        return corruptions
    }
}
