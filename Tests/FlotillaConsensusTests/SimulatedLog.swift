import FlotillaConsensus
import FlotillaWire

/// A log entry with its term, an ID that distinguishes entries of the same term, and a configuration if it is a
/// configuration entry.
struct SimulatedEntry: Equatable {
    var term: Term
    var id: Int
    var configuration: ClusterConfiguration?
    /// Whether the entry deletes the cluster.
    var isEnd = false
}

/// A member's simulated log and disk. Writes become durable in order, when the test completes them. A crash discards
/// the pending writes.
struct SimulatedLog: LogExtents {
    enum Write {
        case hardState(HardState)
        case truncate(from: LogIndex)
        case append([SimulatedEntry], epoch: LogEpoch, through: LogIndex)
    }

    static let entryBytes = 100

    var entries: [SimulatedEntry] = []
    var diskEntries: [SimulatedEntry] = []
    var diskHardState = HardState.initial
    var pending: [Write] = []
    /// The commit index that the member recovers after a crash.
    var commitFloor: LogIndex = .zero
    var initialConfiguration: ClusterConfiguration
    /// The entries that the durable snapshot covers. The simulation keeps them for its checks, although `RaftServer`
    /// has compacted them.
    var snapshot: [SimulatedEntry] = []
    /// The index of the first entry in memory. Earlier entries must be fetched from disk.
    var memoryStart: LogIndex = 1
    /// The index from which entries were last fetched from disk into memory.
    var fetched: LogIndex?

    func extent(from first: LogIndex, through last: LogIndex, bytes: Int) -> (through: LogIndex, bytes: Int)? {
        guard first >= memoryStart || fetched.map({ first >= $0 }) == true else { return nil }
        let count = min(last - first + 1, max(1, bytes / Self.entryBytes))
        return (first + (count - 1), count * Self.entryBytes)
    }

    func slice(after previous: LogIndex, count: Int) -> [SimulatedEntry] {
        let start = Int(previous.rawValue)
        return Array(entries[start..<start + count])
    }

    mutating func append(_ new: [SimulatedEntry], epoch: LogEpoch) {
        entries += new
        pending.append(.append(new, epoch: epoch, through: LogIndex(UInt64(entries.count))))
    }

    mutating func truncate(from: LogIndex) {
        entries.removeSubrange(Int(from.rawValue) - 1..<entries.count)
        pending.append(.truncate(from: from))
    }

    /// Makes the oldest write durable. Returns the event that reports it, if there is one.
    mutating func completeWrite() -> Event? {
        switch pending.removeFirst() {
        case .hardState(let state):
            diskHardState = state
            return .hardStateDurable(state)
        case .truncate(let from):
            diskEntries.removeSubrange(Int(from.rawValue) - 1..<diskEntries.count)
            return nil
        case .append(let new, let epoch, let through):
            diskEntries += new
            return .entriesDurable(epoch: epoch, through: through)
        }
    }

    /// Simulates a crash by discarding all writes that are not durable.
    mutating func crash() {
        pending = []
        if diskEntries.count < snapshot.count { diskEntries = snapshot }
        entries = diskEntries
        commitFloor = min(commitFloor, LogIndex(UInt64(entries.count)))
    }

    /// The last index that the snapshot covers.
    var base: LogIndex { LogIndex(UInt64(snapshot.count)) }

    /// Takes a durable snapshot of the entries through `index`.
    mutating func compact(through index: LogIndex) {
        if index > base { snapshot = Array(entries.prefix(Int(index.rawValue))) }
    }

    /// Replaces the whole log with the snapshot. Writes in flight have no effect.
    mutating func reset() {
        entries = snapshot
        diskEntries = snapshot
        pending = pending.compactMap { write in
            switch write {
            case .hardState: write
            case .truncate: nil
            case .append(_, let epoch, let through): .append([], epoch: epoch, through: through)
            }
        }
    }

    /// Returns the configuration that is in effect after `prefix`, which are the first entries of the log.
    func configuration(of prefix: [SimulatedEntry]) -> (index: LogIndex, configuration: ClusterConfiguration) {
        prefix.configurations(after: .zero).last ?? (.zero, initialConfiguration)
    }

    var recovered: RecoveredState {
        var terms = LogTerms(baseIndex: base, baseTerm: snapshot.last?.term ?? .zero)
        var configurations = [configuration(of: snapshot)]
        for (offset, entry) in entries.enumerated().dropFirst(snapshot.count) {
            terms.append(count: 1, term: entry.term)
            if let configuration = entry.configuration {
                configurations.append((LogIndex(UInt64(offset + 1)), configuration))
            }
        }
        return RecoveredState(
            hardState: diskHardState, logTerms: terms, configurations: configurations,
            commitFloor: max(commitFloor, base),
            endIndex: entries.firstIndex(where: \.isEnd).map { LogIndex(UInt64($0 + 1)) })
    }
}

extension Array where Element == SimulatedEntry {
    /// The terms of the entries, written as in the figures of the Raft paper, for example `1 1 4 5`.
    var text: String { map(\.term.description).joined(separator: " ") }

    /// Returns the terms of the entries as runs, assuming that the first entry follows index `previous`.
    func runs(after previous: LogIndex) -> [TermRun] {
        var runs: [TermRun] = []
        for (offset, entry) in enumerated() where runs.last?.term != entry.term {
            runs.append(TermRun(first: previous + (offset + 1), term: entry.term))
        }
        return runs
    }

    /// Returns the index of the first entry that deletes the cluster, assuming that the entries follow index
    /// `previous`.
    func end(after previous: LogIndex) -> LogIndex? { firstIndex(where: \.isEnd).map { previous + ($0 + 1) } }

    /// Returns the configurations among the entries with their indexes, assuming that the entries follow index
    /// `previous`.
    func configurations(after previous: LogIndex) -> [(index: LogIndex, configuration: ClusterConfiguration)] {
        enumerated().compactMap { offset, entry in entry.configuration.map { (previous + (offset + 1), $0) } }
    }
}
