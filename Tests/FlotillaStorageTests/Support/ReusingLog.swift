import FlotillaStorage
import FlotillaWire

/// A write-ahead log with one member, for testing file reuse. Each full file is released immediately, as if its entries
/// were in segments, and is then reused.
struct ReusingLog {
    let log: TestLog
    /// The index of the last appended entry. Each entry's term equals its index.
    private(set) var last: UInt64 = 0
    private var released: UInt64 = 0

    /// Creates a log that continues from `start`, or a new log if `start` is `nil`.
    init(
        on disk: MemoryFileSystem? = nil, start: WALStart? = nil, behind last: UInt64 = 0,
        settings: WALSettings = TestLog.settings(), mode: WALWriteMode = .dataSync
    ) async throws {
        log = try await TestLog(on: disk, start: start, settings: settings, mode: mode)
        self.last = last
    }

    /// Creates a log that has filled `count` files. If `count` is greater than two, the current file is a reused file,
    /// which contains some batches, a final empty batch (a seal), and then old data. A reused file with sequence number
    /// n was previously file n - 3.
    static func make(full count: UInt64 = 6) async throws -> ReusingLog {
        var reusing = try await ReusingLog()
        await reusing.log.write(.serverCreated(Sample.creation(1)))
        while reusing.full.count < count { await reusing.append() }
        for _ in 0..<2 { await reusing.append(body: 100) }
        await reusing.log.seal()
        return reusing
    }

    /// The summaries of the files that the log has reported as full.
    var full: [WALFileContents] {
        log.notices.flatMap { $0 }.compactMap { if case .fileClosed(let contents) = $0 { contents } else { nil } }
    }

    /// The sequence number of the file that the log is writing to.
    var current: UInt64 { (full.last?.sequence ?? 0) + 1 }

    /// Appends an entry, and releases files that have become full.
    mutating func append(body: Int = 15_000) async {
        last += 1
        await log.write(Sample.entries(1, last...last, term: last, body: body), Sample.hardState(1, term: last))
        guard let oldest = full.last?.sequence, oldest > released else { return }
        released = oldest
        await log.write(.filesReleased(oldest: oldest + 1))
    }

    /// The segment state to pass to recovery, as if the entries of all full files had been flushed to segments.
    var bases: [ServerUID: RecoveredBase] {
        guard let last = full.last?.shares.first?.last else { return [:] }
        var base = RecoveredBase()
        base.lastIndex = last
        base.termRuns = (1...last.rawValue).map { (LogIndex($0), Term($0)) }
        return [Sample.uid(1): base]
    }

    /// The last entry that the log has reported as durable.
    var confirmed: LogIndex {
        log.notices.flatMap { $0 }.reduce(.zero) { last, notice in
            if case .entries(_, _, let through, _) = notice { max(last, through) } else { last }
        }
    }
}
