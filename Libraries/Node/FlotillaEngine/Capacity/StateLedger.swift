/// Records the memory used by each state machine on a node, indexed by the member's slot.
///
/// After a restart, each member restores its snapshot and replays its log, so its state passes through every size that
/// it has had since the snapshot. Members replay independently, so a restart may need the sum of their *peak* sizes
/// since their snapshots.
struct StateLedger {
    /// The memory that a member uses in addition to its state machine.
    static let serverBytes = 8 << 10

    private struct Row {
        var bytes = 0
        var history = 0
        var peak = 0
        var peakSinceFreeze = 0
        var snapshot = 0
        var stored = 0
    }

    private var rows: [Row?] = []
    private(set) var bytes = 0
    private(set) var peakBytes = 0
    /// The part of `bytes` that is history, which state machines can drop. `historyHolders` counts the state machines
    /// that have history.
    private(set) var historyBytes = 0
    private var historyHolders = 0
    /// The disk space that the members' live data used when the members were last measured.
    private(set) var storedBytes = 0

    subscript(slot: Int) -> Int { row(slot).bytes }

    func peak(of slot: Int) -> Int { row(slot).peak }

    private func row(_ slot: Int) -> Row { (slot < rows.count ? rows[slot] : nil) ?? Row() }

    var dataBytes: Int { bytes - historyBytes }

    /// Half of the average history size. The state machines with more history than this value hold most of the total
    /// history.
    var largeHistory: Int { max(1, historyBytes / max(1, historyHolders) / 2) }

    func hasHistory(above bytes: Int) -> Bool { historyBytes > bytes && rows.contains { $0?.history ?? 0 > bytes } }

    var largestSnapshot: Int { rows.reduce(0) { max($0, $1?.snapshot ?? 0) } }

    /// The slots of the members for which a new snapshot would reduce `peakBytes` the most.
    var mostShrunk: [Int] {
        let shrunk = rows.indices.filter { row($0).peak > row($0).bytes }
        return shrunk.filter { row($0).peak - row($0).bytes >= (peakBytes - bytes) / shrunk.count }
    }

    /// Returns whether a state machine is more than a quarter smaller than its peak size since the last snapshot.
    func hasShrunk(_ slot: Int) -> Bool { row(slot).bytes < row(slot).peak / 4 * 3 }

    mutating func note(bytes: Int, history: Int, of slot: Int) {
        change(slot) { row in
            row.bytes = bytes
            row.history = history
            row.peak = max(row.peak, bytes)
            row.peakSinceFreeze = max(row.peakSinceFreeze, bytes)
        }
    }

    mutating func note(nextSnapshot bytes: Int, stored: Int, of slot: Int) {
        change(slot) { ($0.snapshot, $0.stored) = (bytes, stored) }
    }

    /// Counts memory that belongs to no member, because an abandoned job on a worker thread holds the state.
    mutating func add(abandoned bytes: Int) {
        self.bytes += bytes
        peakBytes += bytes
    }

    mutating func snapshotBegan(of slot: Int) { change(slot) { $0.peakSinceFreeze = $0.bytes } }

    mutating func snapshotEnded(of slot: Int) { change(slot) { $0.peak = $0.peakSinceFreeze } }

    mutating func remove(_ slot: Int) {
        if slot < rows.count, let old = rows[slot].take() { add(old, times: -1) }
    }

    private mutating func change(_ slot: Int, _ body: (inout Row) -> Void) {
        var new = row(slot)
        body(&new)
        remove(slot)
        while rows.count <= slot { rows.append(nil) }
        rows[slot] = new
        add(new, times: 1)
    }

    private mutating func add(_ row: Row, times sign: Int) {
        bytes += sign * (row.bytes + Self.serverBytes)
        peakBytes += sign * (row.peak + Self.serverBytes)
        historyBytes += sign * row.history
        storedBytes += sign * row.stored
        if row.history > 0 { historyHolders += sign }
    }
}
