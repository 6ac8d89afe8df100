import FlotillaWire

/// Restores a node's state from disk at startup, by replaying the write-ahead log on top of each member's segments and
/// snapshots.
///
/// `ServersDirectory` first loads the members' files. `WALReader` then reads the write-ahead log and distinguishes torn
/// batches from corrupted batches, and `WALReplay` applies the records. The result is a `RecoveredNode`, from which the
/// `WriteAheadLog` and the members continue.
///
/// A member never starts with a Raft log that has silently lost entries. If any of a member's data is corrupted, the
/// member is reported as `lost`, together with the corruption. If the affected member can't be determined, recovery
/// rejects the whole write-ahead log.
///
/// Recovery deletes unfinished files and updates the file `highest`. It does not change the log's contents, so it can
/// be interrupted at any point and repeated. Recovery also syncs the data that it has read, because a batch whose sync
/// was interrupted may be complete in the page cache and still be lost in a power failure.
package struct Recovery {
    private let settings: WALSettings
    let files: AsyncFiles
    private(set) var reader: WALReader
    /// The error for each write-ahead log file that could not be read, by sequence number. The errors are deferred,
    /// because only the other files show whether an unreadable file is still needed.
    private var refusals: [UInt64: StorageError] = [:]
    private var progress: @Sendable (RecoveryProgress) -> Void = { _ in }

    private init(
        settings: WALSettings, nodeID: NodeID, bases: [ServerUID: RecoveredBase], filter: EntryFilter, files: AsyncFiles
    ) {
        self.settings = settings
        self.files = files
        reader = WALReader(
            directory: settings.directory, nodeID: nodeID, bases: bases, filter: filter, files: files)
    }

    /// Reads only the write-ahead log of a node, on the executor of the calling task.
    ///
    /// - Parameter bases: the state in each member's snapshots and segments.
    package static func run(
        settings: WALSettings, nodeID: NodeID, bases: [ServerUID: RecoveredBase] = [:], files: AsyncFiles
    ) async throws(StorageError) -> sending RecoveredNode {
        try settings.validate()
        var recovery = Recovery(settings: settings, nodeID: nodeID, bases: bases, filter: .all, files: files)
        try await recovery.read()
        return recovery.result(recovery.reader.replay.sortedServers)
    }

    /// Reads the write-ahead log of a node, and the segments and snapshots of its members.
    ///
    /// - Parameters:
    ///   - dataDirectory: the node's data directory, which holds the members' files.
    ///   - progress: called often, to report how much has been read. The closure must return quickly.
    package static func run(
        settings: WALSettings, nodeID: NodeID, dataDirectory: String, files: AsyncFiles,
        progress: @escaping @Sendable (RecoveryProgress) -> Void = { _ in }
    ) async throws(StorageError) -> sending RecoveredNode {
        try settings.validate()
        let contents = try await ServersDirectory(of: dataDirectory, files: files).load(progress)
        var node = try await replay(
            onto: contents, settings: settings, nodeID: nodeID, files: files, progress: progress)
        node.approvals = try await read(SettingsFile(.approvals, in: dataDirectory, files: files), &node.report)
        node.roster = try await read(SettingsFile(.roster, in: dataDirectory, files: files), &node.report)
        node.treeNames = try await read(SettingsFile(.treeNames, in: dataDirectory, files: files), &node.report)
        node.distrusted = try await read(SettingsFile(.distrusted, in: dataDirectory, files: files), &node.report)
        node.restores = try await read(SettingsFile(.restores, in: dataDirectory, files: files), &node.report)
        node.formatLevel = try await NodeIdentity.read(.data, in: dataDirectory, files: files)?.level ?? .original
        return node
    }

    /// Reads the write-ahead log, and reads it again if the first `EntryFilter` has omitted a needed entry.
    private static func replay(
        onto contents: ServersDirectory.Contents, settings: WALSettings, nodeID: NodeID, files: AsyncFiles,
        progress: @escaping @Sendable (RecoveryProgress) -> Void
    ) async throws(StorageError) -> sending RecoveredNode {
        var contents = contents
        var filter = EntryFilter(trusting: contents.servers, budget: settings.recoveryBytes)
        var needed: [ServerUID: LogIndex] = [:]
        while true {
            var recovery = Recovery(
                settings: settings, nodeID: nodeID, bases: contents.servers.mapValues(\.base), filter: filter,
                files: files)
            recovery.progress = progress
            for corruption in contents.corruptions { recovery.reader.add(corruption) }
            try await recovery.read()
            let servers = recovery.reader.replay.sortedServers.filter {
                !recovery.reader.replay.isCorrupted($0.creation.uid)
            }
            if servers.allSatisfy({ $0.table.firstIndex <= contents.firstNeededIndex(of: $0) }) {
                return recovery.result(with: contents)
            }
            for server in servers {
                let uid = server.creation.uid
                await contents.servers[uid]?.findDeadEntries(using: files)
                // Never increase the index from which a member's entries are loaded in the next pass over the
                // write-ahead log. The loop then terminates even if the disk returns different data on each pass.
                let first = contents.firstNeededIndex(of: server)
                needed[uid] = min(first, needed[uid] ?? first)
            }
            filter = EntryFilter(exactly: needed)
        }
    }

    private static func read<Contents>(
        _ file: SettingsFile<Contents>, _ report: inout RecoveryReport
    ) async throws(StorageError) -> Contents? {
        await file.removeUnfinished()
        let (contents, corruption) = try await file.read()
        if let corruption { report.harmless.append(corruption) }
        return contents
    }

    /// Compares the members' files with the log, and reports missing data as corruption.
    private mutating func result(with contents: ServersDirectory.Contents) -> RecoveredNode {
        var servers = reader.replay.sortedServers
        for position in servers.indices {
            servers[position].attachFiles(contents.servers[servers[position].creation.uid])
            let directory = servers[position].files?.snapshots.directory.path ?? settings.directory
            for corruption in servers[position].missingData(in: directory) { reader.add(corruption) }
        }
        var node = result(servers)
        node.deletedDirectories = node.tombstones.map(\.uid).filter { contents.servers[$0] != nil }
        return node
    }

    private func result(_ servers: [RecoveredServer]) -> RecoveredNode {
        let reader = self.reader
        return RecoveredNode(
            servers: servers.filter { !reader.replay.isCorrupted($0.creation.uid) }, lost: reader.lost,
            peers: reader.replay.nodeState.sortedPeers, tombstones: reader.replay.nodeState.sortedTombstones,
            closedFiles: reader.closedFiles,
            start: WALStart(position: reader.position, nodeState: reader.replay.nodeState), report: reader.report)
    }

    private mutating func read() async throws(StorageError) {
        var summaries = try await inspectFiles()
        let written = try await readBatches(of: summaries.filter(\.hasBatches))
        let highest = HighestFile(directory: settings.directory, nodeID: reader.nodeID, files: files)
        let noted = try await highest.read()
        // Report only the first missing file, which is enough to reject the write-ahead log.
        if let missing = reader.missing(summaries, through: noted).first {
            let path = "\(settings.directory)/\(WALFormat.fileName(missing.lowerBound))"
            reader.add(Corruption(file: path, offset: 0, kind: .fileMissing))
        }
        reader.addGaps()
        try refuseCorruption()
        if let last = written.last { try await makeDurable(last) }
        try await keepPrepared(&summaries, behind: written.last?.sequence ?? 0)
        // Update `highest` if the node stopped after naming a new log file but before recording the file's number.
        if let last = summaries.last?.sequence, last > noted { try await writeHighest(last) }
        reader.position.oldestSequence = reader.replay.oldestSequence
        reader.findReleasedFiles(summaries)
        reader.position.nextSequence = (summaries.last?.sequence ?? 0) + 1
        for summary in summaries { reader.position.lengths[summary.sequence] = summary.size }
    }

    /// Reads the files that the write-ahead log still needs.
    ///
    /// A released file may still exist if the node stopped before deleting it. Such a file is ignored, and its entries
    /// must come from segments. Otherwise those entries would be treated as unflushed, and the next flush would replace
    /// a segment with only a part of the segment's entries.
    ///
    /// - Returns: the files that were read.
    private mutating func readBatches(of files: [WALFileSummary]) async throws(StorageError) -> [WALFileSummary] {
        let inspected = reader
        try await read(files)
        let needed = files.filter { $0.sequence >= reader.replay.oldestSequence }
        try requireRead(needed)
        // Only the later files record which files are still needed. If the first pass included released files, read the
        // log again without them.
        guard needed.count < files.count, !needed.isEmpty else { return files }
        reader = inspected
        reader.forgetCorruptions(of: files.filter { $0.sequence < needed[0].sequence })
        try await read(needed)
        // Check again, because a file that was readable in the first pass may have failed in the second.
        try requireRead(needed)
        return needed
    }

    /// Throws if one of the needed files could not be read. Without that file, the write-ahead log would appear shorter
    /// than it is.
    private func requireRead(_ needed: [WALFileSummary]) throws(StorageError) {
        if let refusal = needed.lazy.compactMap({ refusals[$0.sequence] }).first { throw refusal }
    }

    private mutating func read(_ files: [WALFileSummary]) async throws(StorageError) {
        reader.begin(with: files.first)
        for (place, summary) in files.enumerated() {
            progress(.logFiles(place, of: files.count))
            do throws(StorageError) {
                try await reader.read(summary, next: place + 1 < files.count ? files[place + 1] : nil)
            } catch { try note(error, of: summary.sequence) }
        }
    }

    private mutating func note(_ refusal: StorageError, of sequence: UInt64) throws(StorageError) {
        guard refusal.code == .fileSystem else { throw refusal }
        refusals[sequence] = refusals[sequence] ?? refusal
    }

    private func refuseCorruption() throws(StorageError) {
        let corruptions = reader.corruptions
        guard let first = corruptions.first(where: { $0.server == nil }) else { return }
        throw StorageError(
            .corrupt,
            """
            the write-ahead log is corrupted in \(corruptions.count) places, first \(first); the affected members can't be \
            determined. Keep the files; restore a copy that was made after the node last stopped, or remove this \
            node's members from their clusters and add them again with an empty data directory
            """,
            corruptions: corruptions)
    }
}

// MARK: - The files

extension Recovery {
    /// Reads the header of every file in the directory, and deletes unfinished files.
    private mutating func inspectFiles() async throws(StorageError) -> [WALFileSummary] {
        try await syncNames()
        let names = try await list()
        var summaries: [WALFileSummary] = []
        for name in names {
            if name.hasSuffix(".tmp") {
                try await remove(name)
            } else if let sequence = WALFormat.sequence(ofFile: name) {
                do throws(StorageError) { summaries.append(try await reader.inspect(name, sequence: sequence)) } catch {
                    try note(error, of: sequence)
                    summaries.append(
                        WALFileSummary(unreadable: "\(settings.directory)/\(name)", sequence: sequence))
                }
            }
        }
        return summaries.sorted { $0.sequence < $1.sequence }
    }

    /// Syncs the write-ahead log's directory. If the node stopped while preparing a file, the file's name may not be
    /// durable yet. A power failure would then destroy the file, including any batches that are written to it later.
    private func syncNames() async throws(StorageError) {
        try await asStorageError { () async throws(FileSystemError) in
            try await files.perform(.syncDirectory(path: settings.directory))
        }
    }

    private func writeHighest(_ sequence: UInt64) async throws(StorageError) {
        let highest = HighestFile(directory: settings.directory, nodeID: reader.nodeID, files: files)
        try await asStorageError { () async throws(FileSystemError) in try await highest.write(sequence) }
    }

    /// Keeps the usable preallocated files that directly follow the last written file, and deletes the other unused
    /// files after it. A file that contains a torn first batch is also kept.
    private mutating func keepPrepared(
        _ summaries: inout [WALFileSummary], behind last: UInt64
    ) async throws(StorageError) {
        var kept: [WALFileSummary] = []
        for summary in summaries {
            let follows = summary.sequence == (kept.last?.sequence ?? last) + 1
            if summary.sequence <= last || summary.content == .torn {
                kept.append(summary)
            } else if summary.content == .empty, follows, summary.size == settings.fileBytes,
                let header = summary.header, header.sequence == summary.sequence, header.length == summary.size
            {
                kept.append(summary)
                reader.position.prepared.append(PreparedFile(header: header))
            } else {
                // Lower the number in `highest` before deleting the file, so that recovery after a crash between the
                // two steps does not report the file as missing.
                try await writeHighest(kept.last?.sequence ?? 0)
                try await remove(WALFormat.fileName(summary.sequence))
            }
        }
        summaries = kept
    }

    private func list() async throws(StorageError) -> [String] {
        try await asStorageError { () async throws(FileSystemError) in try await files.list(settings.directory) }
    }

    private func remove(_ name: String) async throws(StorageError) {
        try await asStorageError { () async throws(FileSystemError) in
            try await files.removeIfThere("\(settings.directory)/\(name)")
            try await files.perform(.syncDirectory(path: settings.directory))
        }
    }
}
