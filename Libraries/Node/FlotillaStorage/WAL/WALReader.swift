import FlotillaWire

/// Reads the files of a node's write-ahead log without changing them.
///
/// An invalid batch is considered *torn* (partially written) unless there is proof that it was once durable. The proof
/// is either a later batch in the same file, or a later file whose first batch has a higher number. A torn batch is
/// dropped as a whole, and any other invalid batch is corruption. The reader lists all corruption, and continues after
/// it where possible.
///
/// Call `inspect` for every file, then `begin`, and then `read` for each file that contains batches, in the order of
/// the sequence numbers.
struct WALReader {
    /// The remains of a partially written or abandoned batch after the last complete batch of a file.
    struct TornTail: Equatable, Sendable {
        /// The file's path.
        var file: String
        /// The file offset at which the torn batch begins.
        var offset: UInt64
        /// The length of the torn batch in bytes, rounded up to whole blocks.
        var length: UInt64
    }

    let directory: String
    let nodeID: NodeID
    let files: AsyncFiles

    /// The state that results from the records read so far.
    private(set) var replay: WALReplay
    /// Statistics about the data that has been read.
    private(set) var report = RecoveryReport()
    /// A pending corruption report for each member whose Raft log has had a gap during the replay. The report is
    /// deferred, because a later record may fill the gap.
    private var gaps: [ServerUID: Corruption] = [:]
    /// The corruption that was found, excluding harmless corruption.
    private(set) var corruptions: [Corruption] = []
    /// The position at which the write-ahead log can resume writing.
    var position: WALPosition
    /// For each file that was read, the members that have entries in the file.
    private(set) var closedFiles: [WALFileContents] = []
    /// The torn or abandoned batches that were found.
    private(set) var tornTails: [TornTail] = []
    /// The number of verified entries.
    private(set) var entryCount: UInt64 = 0
    private let window: WALFileWindow
    /// Whether the previous batch was read successfully. If so, the next batch must have the next batch number, and
    /// must contain the previous batch's checksum.
    private var chained = true
    /// The last batch of the most recently read file, if that batch had to be read through the page cache.
    private(set) var cachedLastBatch: (offset: Int, bytes: [UInt8])?

    /// - Parameters:
    ///   - bases: the state in each member's snapshots and segments.
    ///   - filter: which entries to keep in memory. All entries are verified.
    init(
        directory: String, nodeID: NodeID, bases: [ServerUID: RecoveredBase], filter: EntryFilter, files: AsyncFiles
    ) {
        self.directory = directory
        self.nodeID = nodeID
        self.files = files
        window = WALFileWindow(files: files)
        position = WALPosition(nodeID: nodeID)
        replay = WALReplay(bases: bases, filter: filter)
    }

    /// Records a corruption report. Unless the corruption is harmless, marks the affected member as corrupted.
    mutating func add(_ corruption: Corruption) {
        guard !corruption.isHarmless else {
            report.harmless.append(corruption)
            return
        }
        corruptions.append(corruption)
        if let server = corruption.server { replay.markCorrupted(server) }
    }

    /// Discards the corruption reports for these files, which the write-ahead log no longer needs.
    mutating func forgetCorruptions(of summaries: [WALFileSummary]) {
        let paths = Set(summaries.map(\.path))
        corruptions.removeAll { paths.contains($0.file) }
    }

    /// The members whose data is unusable: the members that the log recorded as `lost` at an earlier startup, and the
    /// members in which this reader found corruption.
    var lost: [LostServer] {
        let nodeState = replay.nodeState
        let found = corruptions.compactMap(\.server).filter { !nodeState.isDeleted($0) && !nodeState.isLost($0) }
        let recorded = nodeState.sortedLost.map {
            LostServer(uid: $0, creation: nodeState.creation(of: $0), corruption: nil)
        }
        let new = Set(found).map { uid in
            // Choose the report that decides whether the member can recover. Prefer definite corruption in the
            // write-ahead log. Next, prefer a disk read error, because missing data may only be a consequence of that
            // error, and the next startup may find the member intact.
            let own = corruptions.filter { $0.server == uid }
            let decisive = own.first { !$0.isRefusal && !$0.isAbsence && isInLog($0) } ?? own.first { $0.isRefusal }
            return LostServer(uid: uid, creation: nodeState.creation(of: uid), corruption: decisive ?? own.first)
        }
        return (recorded + new).sorted { $0.uid < $1.uid }
    }

    /// Whether corruption is in a file of the write-ahead log, and not in a file of a member.
    private func isInLog(_ corruption: Corruption) -> Bool { AsyncFiles.parent(of: corruption.file) == directory }

    /// Reports the gaps in members' Raft logs that no later record has filled. Call this method after all files have
    /// been read.
    mutating func addGaps() {
        for server in replay.sortedServers where server.missing != nil && !replay.isCorrupted(server.creation.uid) {
            if let gap = gaps[server.creation.uid] { add(gap) }
        }
    }

    /// Determines which files are full and which have been released (are no longer needed). Call this method after all
    /// files have been read. Released files still exist if the node stopped before it could delete them.
    mutating func findReleasedFiles(_ summaries: [WALFileSummary]) {
        position.released = summaries.map(\.sequence).filter { $0 < replay.oldestSequence }
        closedFiles.removeAll { $0.sequence < replay.oldestSequence }
        if let resumed = position.resumption?.header.sequence, let last = closedFiles.last, last.sequence == resumed {
            closedFiles.removeLast()
            position.contents = replay.contents
        }
        coverEmptyFiles(summaries)
    }

    /// Assigns files whose first batch was torn to the preceding full file, so that they are released together with
    /// that file. If there is no preceding file, they get their own element in `closedFiles`.
    private mutating func coverEmptyFiles(_ summaries: [WALFileSummary]) {
        let next =
            position.resumption?.header.sequence ?? position.prepared.first?.sequence
            ?? (summaries.last?.sequence ?? 0) + 1
        let behind = max(closedFiles.last?.sequence ?? 0, replay.oldestSequence, 1)
        guard summaries.contains(where: { $0.sequence >= behind && $0.sequence < next }) else { return }
        if closedFiles.isEmpty {
            closedFiles.append(WALFileContents(sequence: next - 1, shares: []))
        } else {
            closedFiles[closedFiles.count - 1].sequence = next - 1
        }
    }
}

// MARK: - The files

extension WALReader {
    /// Reads the header and the first batch header of a file, or all of the file if no batch begins there.
    ///
    /// - Throws: `version` or `wrongNode` for a file with an unsupported format or from another node, `corrupt` for a
    ///   file that is longer than the maximum, and errors of the file system.
    mutating func inspect(_ name: String, sequence: UInt64) async throws(StorageError) -> WALFileSummary {
        let path = "\(directory)/\(name)"
        let size = try await asStorageError { () async throws(FileSystemError) in try await files.size(path) ?? 0 }
        guard size <= WALFormat.fileBytesMax else {
            throw StorageError(.corrupt, "\(path) has \(size) bytes, more than any file of a write-ahead log")
        }
        window.open(path, size: size)
        let heads = try await window.bytes(at: 0, count: 2 * WALFormat.blockBytes, readsAhead: false)
        var summary = WALFileSummary(path: path, sequence: sequence, size: size)
        try summary.readHeader(heads, nodeID: nodeID)
        if !summary.findFirstBatch(heads) { try await summary.search(window) }
        for corruption in summary.corruptions { add(corruption) }
        return summary
    }

    /// Sets the first batch number to expect, from the first file that holds batches.
    mutating func begin(with first: WALFileSummary?) {
        guard let number = first?.firstBatch, number > 1 else { return }
        position.nextBatch = number
        chained = false
    }

    /// Reads a file that holds batches.
    ///
    /// - Parameter next: the next file that holds batches.
    /// - Throws: errors of the file system. Reading can continue with the next file.
    mutating func read(_ summary: WALFileSummary, next: WALFileSummary?) async throws(StorageError) {
        guard let header = summary.header else {
            chained = false
            return
        }
        window.open(summary.path, size: summary.size)
        cachedLastBatch = nil
        replay.beginFile()
        do throws(StorageError) { try await readBatches(File(path: summary.path, header: header, next: next)) } catch {
            chained = false
            throw error
        }
        report.files += 1
        // Record this file under the last sequence number before `next`. Any files in between are empty because a crash
        // interrupted their first batch, and they are then released together with this file.
        let last = max(summary.sequence, (next?.sequence ?? 0) - (next == nil ? 0 : 1))
        closedFiles.append(WALFileContents(sequence: last, replay.contents))
    }

    /// Returns the sequence numbers of missing files. Every file must exist from the oldest needed file through
    /// `highest`, the last file that may contain batches.
    ///
    /// - Parameter summaries: all files that exist, in the order of their numbers.
    func missing(_ summaries: [WALFileSummary], through highest: UInt64) -> [ClosedRange<UInt64>] {
        let written = summaries.filter(\.hasBatches)
        let last = max(written.last?.sequence ?? 0, highest)
        // If no checkpoint names an oldest needed file, the log needs all files from the first file, which has number
        // 1.
        var next =
            replay.oldestSequence == 0 ? (highest > 0 ? 1 : written.first?.sequence ?? 1) : replay.oldestSequence
        var missing: [ClosedRange<UInt64>] = []
        for sequence in summaries.map(\.sequence) where sequence >= next && sequence <= last {
            if sequence > next { missing.append(next...sequence - 1) }
            next = sequence + 1
        }
        if next <= last { missing.append(next...last) }
        return missing
    }
}

// MARK: - The batches

extension WALReader {
    /// The file that is being read.
    private struct File {
        let path: String
        let header: WALFileHeader
        /// The next file that holds batches.
        let next: WALFileSummary?
        /// The distance from an offset to the file's trailing zero blocks, if a search has already found it.
        var tail: (offset: Int, usedBytes: Int)?

        func corruption(_ kind: Corruption.Kind, at offset: Int, length: Int = 0) -> Corruption {
            Corruption(file: path, offset: UInt64(offset), length: UInt64(length), kind: kind)
        }
    }

    /// Reads the batches of one file.
    ///
    /// If a later file holds batches, its first batch number tells which batch was the last of this file.
    private mutating func readBatches(_ file: File) async throws(StorageError) {
        var file = file
        var offset = WALFormat.blockBytes
        let (limit, seed) = (file.next?.firstBatch, file.header.seed)
        while limit.map({ position.nextBatch < $0 }) ?? true {
            guard let found = try await window.batch(at: offset, seed: seed),
                !chained || found.header.number == position.nextBatch,
                case let bytes = try await window.bytes(at: offset, count: found.header.paddedLength),
                bytes.count == found.header.paddedLength
            else {
                guard let resumed = try await skipBadBatch(&file, at: offset) else { break }
                offset = resumed
                continue
            }
            let image = WALBatchImage(path: file.path, seed: seed, origin: offset, bytes: bytes)
            let batch = WALBatchReader(image, header: found.header)
            // Copy the batch now, because the next search moves the window.
            let cached = window.readsCache && file.next == nil ? (offset, Array(bytes)) : nil
            if !batch.isWhole, try await !wasDurable(found.header.number, at: offset, in: &file) { break }
            replayBatch(batch, found, image, in: file)
            cachedLastBatch = cached
            offset += found.header.paddedLength
        }
        endFile(file, at: offset, tornBytes: try await tornBytes(of: file, from: offset))
    }

    /// Returns the offset of the first valid batch header after `offset` whose batch number is at least `number`.
    ///
    /// Only one batch is written at a time, so such a header proves that all earlier batches were durable.
    private func nextBatch(
        after offset: Int, atLeast number: UInt64, in file: inout File
    ) async throws(StorageError) -> Int? {
        let (found, usedBytes) = try await window.search(from: offset, seed: file.header.seed) {
            header, place, isWhole in
            place > offset && isWhole && header.number >= number
        }
        if found == nil { file.tail = (offset, usedBytes) }
        return found
    }

    /// Returns whether a later batch, in this file or the next file, proves that the batch with this number was once
    /// durable.
    private func wasDurable(_ number: UInt64, at offset: Int, in file: inout File) async throws(StorageError) -> Bool {
        if let next = file.next { return next.firstBatch.map { number < $0 } ?? true }
        return try await nextBatch(after: offset, atLeast: number + 1, in: &file) != nil
    }

    /// Handles an offset at which a batch is expected but no valid batch begins. Returns the offset of the next valid
    /// batch, or `nil` if the file has no more batches.
    private mutating func skipBadBatch(_ file: inout File, at offset: Int) async throws(StorageError) -> Int? {
        guard let later = try await nextBatch(after: offset, atLeast: position.nextBatch, in: &file) else {
            if let next = file.next, next.firstBatch.map({ position.nextBatch < $0 }) ?? true {
                add(file.corruption(.batchesMissing, at: offset))
                chained = false
            }
            return nil
        }
        add(file.corruption(.batchHeader, at: offset, length: later - offset))
        chained = false
        return later
    }

    private mutating func replayBatch(
        _ batch: WALBatchReader, _ found: (header: WALBatchHeader, checksum: UInt32), _ image: WALBatchImage,
        in file: File
    ) {
        if chained, found.header.previousChecksum != position.previousChecksum {
            add(image.corruption(.batchChain, at: 0))
        }
        for corruption in batch.corruptions { add(corruption) }
        for record in batch.records {
            if case .entries(let run, _, _) = record.content { entryCount += UInt64(run.count) }
            let wrong = replay.apply(record)
            if let (server, missing) = replay.consumeGap() {
                gaps[server] = image.corruption(.gap, at: record.offset, server: server, entries: missing)
            }
            guard let wrong else { continue }
            add(image.corruption(wrong.kind, at: record.offset, server: wrong.server, entries: wrong.entries))
        }
        report.batches += 1
        report.records += UInt64(found.header.recordCount)
        report.bytes += UInt64(found.header.paddedLength)
        chained = true
        position.nextBatch = found.header.number + 1
        position.previousChecksum = found.checksum
        position.resumption = WALPosition.Resumption(
            header: file.header, offset: UInt64(image.origin + found.header.paddedLength),
            sealed: found.header.recordCount == 0)
    }

    /// Returns the length of the partially written or abandoned batch at `offset`, rounded up to whole blocks, or 0 if
    /// there is no such batch. The caller has already found that no complete batch begins at `offset`.
    ///
    /// In a reused file, a torn batch without a valid header can't be distinguished from old data, so the result is 0.
    private func tornBytes(of file: File, from offset: Int) async throws(StorageError) -> Int {
        let seed = file.header.seed
        if file.header.isReused { return try await window.batch(at: offset, seed: seed)?.header.paddedLength ?? 0 }
        if let tail = file.tail, tail.offset == offset { return tail.usedBytes }
        return try await window.search(from: offset, seed: seed) { _, _, _ in false }.usedBytes
    }

    /// Determines where the write-ahead log resumes writing. The log resumes after the last batch if no torn batch
    /// follows and the file's checkpoint is complete. Otherwise it starts a new file, so that a torn batch is preserved
    /// for examination.
    ///
    /// In a reused file, a torn batch without a valid header can't be recognized, and the log overwrites it. That is
    /// safe, because no record in the torn batch was reported as durable, and the checksums prevent its remains from
    /// being accepted as part of a new batch.
    private mutating func endFile(_ file: File, at offset: Int, tornBytes: Int) {
        if let first = file.next?.firstBatch, !chained { position.nextBatch = max(position.nextBatch, first) }
        guard tornBytes > 0 else {
            if !replay.hasCheckpoint { position.resumption = nil }
            return
        }
        position.resumption = nil
        tornTails.append(TornTail(file: file.path, offset: UInt64(offset), length: UInt64(tornBytes)))
        report.tornBytes += UInt64(tornBytes)
    }
}
