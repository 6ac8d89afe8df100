import FlotillaWire

/// Examines the files of the write-ahead log.
struct WALExamination {
    private let directory: String
    private let files: AsyncFiles
    private var reader: WALReader
    /// The error for each file that can't be read, by the file's sequence number.
    private var refusals: [UInt64: StorageError] = [:]
    /// The state of each member that was not deleted, after replaying its records on top of its segments and snapshots.
    private(set) var servers: [RecoveredServer] = []
    /// Whether all corruption in the write-ahead log, if there is any, can be attributed to specific members.
    private(set) var isWhole = true

    /// - Parameters:
    ///   - nodeID: the node that the files should belong to.
    ///   - bases: the state in each member's segments and snapshots.
    init(directory: String, nodeID: NodeID, bases: [ServerUID: RecoveredBase], files: AsyncFiles) {
        self.directory = directory
        self.files = files
        reader = WALReader(directory: directory, nodeID: nodeID, bases: bases, filter: .nothing, files: files)
    }

    /// Returns whether the write-ahead log records that the member was deleted.
    func isDeleted(_ uid: ServerUID) -> Bool { reader.replay.nodeState.isDeleted(uid) }

    /// Returns whether any of the member's data in the write-ahead log is corrupted.
    func isCorrupted(_ uid: ServerUID) -> Bool { reader.replay.isCorrupted(uid) }

    /// Examines the files with these names. Pass `nil` if the write-ahead log's directory can't be read.
    mutating func run(_ names: [String]?, _ log: inout FindingLog) async {
        guard let names else {
            isWhole = false
            return
        }
        let summaries = await inspect(names, &log)
        let written = await readNeeded(summaries.filter(\.hasBatches))
        for summary in written { reportRefusal(of: summary, &log) }
        reader.addGaps()
        await checkHighest(names, summaries, &log)
        servers = reader.replay.sortedServers
        log.name(servers.map(\.creation))
        log.count(entries: reader.entryCount)
        if reader.corruptions.contains(where: { $0.server == nil }) { isWhole = false }
        reportCorruptions(written, &log)
        for summary in summaries { report(summary, last: written.last, &log) }
    }

    /// Reads the files that the write-ahead log still needs, as recovery does. A file that the log has released (no
    /// longer needs) may still exist, and corruption in such a file is ignored.
    ///
    /// - Returns: the needed files.
    private mutating func readNeeded(_ files: [WALFileSummary]) async -> [WALFileSummary] {
        let inspected = reader
        await read(files)
        let needed = files.filter { $0.sequence >= reader.replay.oldestSequence }
        guard needed.count < files.count, !needed.isEmpty else { return files }
        reader = inspected
        reader.forgetCorruptions(of: files.filter { $0.sequence < needed[0].sequence })
        await read(needed)
        return needed
    }

    private mutating func read(_ files: [WALFileSummary]) async {
        reader.begin(with: files.first)
        for (place, summary) in files.enumerated() {
            do throws(StorageError) {
                try await reader.read(summary, next: place + 1 < files.count ? files[place + 1] : nil)
            } catch { refusals[summary.sequence] = refusals[summary.sequence] ?? error }
        }
    }

    private mutating func reportRefusal(of summary: WALFileSummary, _ log: inout FindingLog) {
        guard let error = refusals[summary.sequence] else { return }
        isWhole = false
        let offset: UInt64 =
            switch error.code {
            case .version: 8
            case .wrongNode: 32
            default: 0
            }
        log.add(error, file: summary.path, at: offset, advice: Advice.log)
    }

    private mutating func inspect(_ names: [String], _ log: inout FindingLog) async -> [WALFileSummary] {
        var summaries: [WALFileSummary] = []
        for name in names {
            if let sequence = WALFormat.sequence(ofFile: name) {
                let summary = await inspect(name, sequence: sequence)
                log.count(bytes: summary.size)
                summaries.append(summary)
            } else if name.hasSuffix(".tmp") {
                log.note("\(directory)/\(name)", "a file that was never finished", advice: Advice.removed)
            } else if name != HighestFile.name, name != NodeIdentity.Place.writeAheadLog.fileName {
                log.note("\(directory)/\(name)", "not created by a node", advice: Advice.unknown)
            }
        }
        return summaries
    }

    private mutating func inspect(_ name: String, sequence: UInt64) async -> WALFileSummary {
        do throws(StorageError) { return try await reader.inspect(name, sequence: sequence) } catch {
            refusals[sequence] = error
            return WALFileSummary(unreadable: "\(directory)/\(name)", sequence: sequence)
        }
    }

    /// Checks that no write-ahead log file is missing, up to the sequence number that is recorded in the file
    /// `highest`.
    private mutating func checkHighest(
        _ names: [String], _ summaries: [WALFileSummary], _ log: inout FindingLog
    ) async {
        let highest = HighestFile(directory: directory, nodeID: reader.nodeID, files: files)
        let last = summaries.last(where: \.hasBatches)?.sequence ?? 0
        var noted: UInt64?
        if names.contains(HighestFile.name) {
            do throws(StorageError) {
                log.count(bytes: (try? await files.size(highest.path)) ?? 0)
                noted = try await highest.read()
            } catch {
                log.add(error, file: highest.path, at: error.code == .wrongNode ? 16 : 8, advice: Advice.log)
            }
        } else if last > 0 {
            log.problem(
                highest.path,
                "the record of the newest write-ahead log file is missing, so lost files can't be detected",
                advice: Advice.log)
        }
        if let noted, noted < last {
            log.problem(
                highest.path, at: 32, "it records file \(noted) as the newest, but file \(last) has been written",
                advice: Advice.log)
        }
        for missing in reader.missing(summaries, through: noted ?? 0) {
            isWhole = false
            let more = missing.upperBound - missing.lowerBound
            log.problem(
                "\(directory)/\(WALFormat.fileName(missing.lowerBound))",
                more == 0 ? "the file is missing" : "the file is missing, and \(more) more after it",
                advice: Advice.log)
        }
    }

    private func reportCorruptions(_ written: [WALFileSummary], _ log: inout FindingLog) {
        let all = reader.report.harmless + reader.corruptions
        for corruption in all.sorted(by: { ($0.file, $0.offset) < ($1.file, $1.offset) }) {
            if corruption.kind == .batchesMissing, isNextUnreadable(corruption.file, written) {
                log.note(
                    corruption.file, at: corruption.offset,
                    "can't determine whether batches are missing here, since the start of the next file is unreadable",
                    advice: "Nothing needs to be done here: the corruption is in the next file.")
                continue
            }
            log.add(corruption, advice: Advice.log, remark: remark(on: corruption.kind))
        }
    }

    /// Returns a remark to append to a finding if this kind of corruption may only be a consequence of other corruption
    /// in the write-ahead log.
    func remark(on kind: Corruption.Kind) -> String? {
        let isConsequence = kind == .gap || kind == .unknownServer || kind == .snapshotMissing
        return isConsequence && !isWhole ? "possibly because of other corruption in the write-ahead log" : nil
    }

    private func isNextUnreadable(_ path: String, _ written: [WALFileSummary]) -> Bool {
        guard let place = written.firstIndex(where: { $0.path == path }), place + 1 < written.count else {
            return false
        }
        return written[place + 1].firstBatch == nil
    }

    private func report(_ summary: WALFileSummary, last: WALFileSummary?, _ log: inout FindingLog) {
        for tail in reader.tornTails where tail.file == summary.path {
            let isLast = summary.path == last?.path
            log.note(
                tail.file, at: tail.offset, length: tail.length,
                isLast ? "the remains of a batch that was never finished" : "data discarded at an earlier start",
                advice: "Nothing needs to be done: the write was never acknowledged.")
        }
        switch summary.content {
        case .torn:
            log.note(
                summary.path, at: UInt64(WALFormat.blockBytes), "the remains of a first batch that was never finished",
                advice: "Nothing needs to be done: the write was never acknowledged.")
        case .empty where summary.header?.sequence != summary.sequence || summary.header?.length != summary.size:
            log.note(
                summary.path, at: 16, "a file that was prepared and never used does not fit its name or its length",
                advice: Advice.removed)
        default: break
        }
        if summary.sequence < reader.replay.oldestSequence {
            log.note(summary.path, "the file is no longer needed", advice: Advice.removed)
        }
    }
}
