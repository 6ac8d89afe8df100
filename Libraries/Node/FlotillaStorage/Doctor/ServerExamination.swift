import FlotillaWire

/// Examines the files of one member.
struct ServerExamination {
    let uid: ServerUID
    let path: String
    private let files: AsyncFiles
    private let segments: [UInt64]
    private let snapshots: [(kind: SnapshotKind, index: LogIndex, term: Term)]
    private let others: [String]
    /// The segments and snapshots that recovery would load.
    private(set) var found: ServerFiles
    /// The numbers of the segments that compacted segments have replaced.
    private var replaced: [UInt64] = []
    /// The numbers of the segments that were received together with a snapshot that is now missing.
    private var orphans: [UInt64] = []

    /// - Parameter names: the names in the member's directory.
    init(uid: ServerUID, path: String, names: [String], files: AsyncFiles) {
        self.uid = uid
        self.path = path
        self.files = files
        segments = names.compactMap { SegmentFormat.number(ofFile: $0) }.sorted()
        snapshots = names.compactMap { SnapshotFile.parts(of: $0) }.sorted { ($0.index, $0.term) < ($1.index, $1.term) }
        others = names.filter { SegmentFormat.number(ofFile: $0) == nil && SnapshotFile.parts(of: $0) == nil }
        // Pass no cluster ID, because the ID is known only after the write-ahead log has been read.
        found = ServerFiles(uid: uid, directory: SnapshotDirectory(path: path, server: uid, cluster: .none))
    }

    private var segmentFiles: SegmentFiles { SegmentFiles(directory: path, uid: uid, files: files) }

    /// Reads the headers and indexes of all files, as recovery does. Skips unreadable files, which `run` reports later.
    mutating func load() async {
        var loaded = LoadedSegments(uid: uid)
        for number in segments.reversed() {
            guard let (file, reader) = try? await segmentFiles.open(number) else { continue }
            // The file was only read, so a failed close loses nothing.
            _ = try? await files.perform(.close(file))
            if loaded.addFile(number, reader.segment, reader.corruptions) { replaced.append(number) }
        }
        found.segments = loaded.set
        for parts in snapshots {
            var corruptions: [Corruption] = []
            try? await found.snapshots.inspect(parts, files, &corruptions)
        }
        if let newest = found.snapshots.newestSnapshot {
            found.metadata = try? await SnapshotReader.with(newest, files: files) { $0.metadata }
        }
        orphans = found.segments.dropInstalled(
            exceptFor: found.metadata?.index ?? .zero, term: found.metadata?.term ?? .zero)
    }

    /// Verifies every byte of the member's files. If the write-ahead log has a record of the member (`known`), also
    /// checks that the files contain the data that the log expects.
    func run(as known: RecoveredServer?, with wal: WALExamination, _ log: inout FindingLog) async {
        reportOtherFiles(&log)
        var server = known
        server?.attachFiles(found)
        var live = LiveIndexes()
        let newest = found.snapshots.newestSnapshot?.name
        for parts in snapshots {
            let directory = SnapshotDirectory(path: path, server: uid, cluster: known?.creation.clusterID ?? .none)
            let examination = SnapshotExamination(
                parts: parts, directory: directory, isNewest: examined(parts) == newest,
                isSuperseded: parts.index < found.metadata?.index ?? .zero, files: files)
            live = await examination.run(&log) ?? live
        }
        var needs = LiveEntries(live, server)
        for number in segments {
            reportIfUnneeded(number, &log)
            var examination = SegmentExamination(segmentFiles, number, needs: needs.wanted(of: number))
            await examination.run(&log)
            needs.add(missing: examination.missing)
        }
        guard let server else { return }
        server.reportMissingData(in: path, with: wal, &log)
        for (range, count) in needs.missing {
            log.problem(
                path, server: uid, entries: range,
                "\(count) entries that the snapshot \(newest ?? "") needs are missing",
                advice: Advice.server)
        }
    }

    private func examined(_ parts: (kind: SnapshotKind, index: LogIndex, term: Term)) -> String? {
        parts.kind == .snapshot ? SnapshotFile.name(parts.kind, parts.index, parts.term) : nil
    }

    private func reportOtherFiles(_ log: inout FindingLog) {
        for name in others {
            let isTemporary = name.hasSuffix(".tmp")
            log.note(
                "\(path)/\(name)", server: uid,
                isTemporary ? "a file that was never finished" : "not created by a node",
                advice: isTemporary ? Advice.removed : Advice.unknown)
        }
    }

    private func reportIfUnneeded(_ number: UInt64, _ log: inout FindingLog) {
        let file = segmentFiles.path(number)
        if replaced.contains(number) {
            log.note(file, server: uid, "a compacted segment has replaced it", advice: Advice.removed)
        }
        guard orphans.contains(number) else { return }
        log.note(
            file, server: uid, "the segment was received with a snapshot that is missing",
            advice: found.snapshots.corrupted.isEmpty ? Advice.removed : Advice.server)
    }
}

extension RecoveredServer {
    /// Reports data that must exist according to the write-ahead log but is missing from the member's files.
    func reportMissingData(in directory: String, with wal: WALExamination, _ log: inout FindingLog) {
        let uid = creation.uid
        for corruption in missingData(in: directory) where corruption.kind != .endMissing || !wal.isCorrupted(uid) {
            log.add(corruption, advice: Advice.server, remark: wal.remark(on: corruption.kind))
        }
        if wasSuperseded {
            log.note(
                directory, server: uid, "the snapshot at \(snapshot.index) has replaced a different Raft log",
                advice: "Nothing needs to be done.")
        }
    }
}
