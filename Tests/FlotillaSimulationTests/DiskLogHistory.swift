import FlotillaSimulation
import FlotillaStorage
import FlotillaWire
import Testing

/// Runs one node's storage through many restarts on the same disk. After each restart, checks the recovered log against
/// the entries that were appended and those that were reported as durable.
struct DiskLogHistory {
    let world: DiskWorld
    let method: WALSyncMethod
    var random: Randomness
    /// All entries that were appended. `durable` is the number of entries that the write-ahead log has reported as
    /// durable.
    private(set) var entries: [[UInt8]] = []
    private(set) var durable = 0
    /// The term of each entry.
    private var terms: [UInt64] = []
    /// Whether write-ahead log files are released as soon as they are full, so that they get recycled.
    private let releases: Bool
    /// The number of entries that are treated as flushed to segments, which this test does not simulate. `released` is
    /// the sequence number of the last released log file.
    private var flushed = 0
    private var released: UInt64 = 0
    private var term: UInt64 = 0
    private var durableTerm: UInt64 = 0
    private var lives: UInt64 = 0
    private var incarnation = Incarnation(0)
    private var nodeID: NodeID?
    /// The number of process runs that completed recovery.
    private(set) var recoveries = 0

    init(seed: UInt64, method: WALSyncMethod, disk: DiskSettings = DiskSettings()) {
        world = DiskWorld(seed: seed, settings: disk)
        self.method = method
        random = Randomness.of("history", seed: seed)
        releases = seed.isMultiple(of: 2)
    }

    /// Starts a new process, runs it until recovery has finished, and checks the recovered state.
    mutating func start() throws -> DiskLogLife {
        let life = begin()
        try recover(life)
        return life
    }

    /// Runs a process until recovery has finished, and checks the recovered state.
    mutating func recover(_ life: DiskLogLife) throws {
        while life.found == nil { try #require(life.step()) }
        try check(life)
    }

    /// Starts a new process without waiting for its recovery.
    mutating func begin() -> DiskLogLife {
        lives += 1
        var base = RecoveredBase()
        base.lastIndex = LogIndex(UInt64(flushed))
        base.termRuns = terms.prefix(flushed).enumerated().map { (LogIndex(UInt64($0.offset + 1)), Term($0.element)) }
        return DiskLogLife(world, method: method, salt: random.bits(), base: base)
    }

    /// Appends random entries and terms to a process's write-ahead log for up to `steps` simulation events.
    mutating func work(_ life: DiskLogLife, steps: Int) {
        for _ in 0..<steps where life.failure == nil {
            switch random.number(0...9) {
            case 0...3: appendEntries(to: life)
            case 4:
                term += 1
                life.append([DiskLogLife.hardState(term)])
            case 5: life.log?.idle()
            default: break
            }
            // Ignore the result, because the simulation may have no pending event until more entries are appended.
            _ = life.step()
            note(life)
            release(life)
        }
    }

    private mutating func release(_ life: DiskLogLife) {
        guard releases, let full = life.full, full.sequence > released else { return }
        released = full.sequence
        flushed = max(flushed, full.last)
        life.append([.filesReleased(oldest: full.sequence + 1)])
    }

    /// Runs the simulation until all of a process's pending disk operations have completed.
    mutating func settle(_ life: DiskLogLife) {
        while life.step() {}
        note(life)
    }

    /// Records the index and term that the process's write-ahead log has reported as durable.
    mutating func note(_ life: DiskLogLife) {
        durable = max(durable, life.durableIndex)
        durableTerm = max(durableTerm, life.durableTerm)
    }

    private mutating func appendEntries(to life: DiskLogLife) {
        let first = entries.count
        for _ in 0..<random.number(1...4) {
            entries.append(DiskLogLife.entry(entries.count + 1, term: lives, &random))
            terms.append(lives)
        }
        life.append([DiskLogLife.record(entries[first...], term: lives)])
    }

    /// Checks that recovery found everything that was reported as durable, and nothing that was not appended. The
    /// recovered state then becomes the baseline that later recoveries must preserve.
    private mutating func check(_ life: DiskLogLife) throws {
        let found = try #require(try life.found?.get())
        recoveries += 1
        let count = flushed + found.entries.count
        #expect(count >= durable, "life \(lives)")
        #expect(found.entries[...] == entries.prefix(count).dropFirst(flushed))
        #expect(durableTerm...term ~= found.term)
        #expect(found.incarnation > incarnation)
        if let nodeID { #expect(found.nodeID == nodeID) }
        nodeID = found.nodeID
        incarnation = found.incarnation
        entries.removeLast(entries.count - min(count, entries.count))
        terms.removeLast(terms.count - entries.count)
        durable = count
        term = found.term
        durableTerm = found.term
    }

    /// Terminates a process, randomly either by a power failure or by a process crash.
    mutating func cutOff(_ life: DiskLogLife) {
        note(life)
        if random.chance(perMille: 700) { world.disk.losePower() } else { life.end() }
    }
}
