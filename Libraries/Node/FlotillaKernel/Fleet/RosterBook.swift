import FlotillaFleet
import FlotillaWire

/// Holds this node's copy of the roster (the table of the fleet's nodes), and tracks which changes have been saved to
/// disk and sent to other nodes.
struct RosterBook {
    /// The condition that a request waits for: a given version of the roster is durable, and the node has reached a
    /// given format level.
    struct Awaited {
        /// Whether the response contains the roster. Otherwise the response is `done`.
        var wantsRoster: Bool
        /// The format level that the node must have reached before it responds.
        var level = FormatLevel.original
        var version: UInt64
    }

    private(set) var roster: Roster
    private(set) var summary: RosterSummary
    /// Invariant: contains the same fleet IDs as `summary`.
    var founding: FoundingState
    /// The roster's version, which is incremented on each change.
    private(set) var version: UInt64 = 1
    private var savedVersion: UInt64 = 0
    /// The roster version that a background job is writing, or `nil` if no write is in progress.
    private var savingVersion: UInt64?
    /// The changed rows that have not been sent to the other nodes yet, or `nil` if no update is pending.
    private var news: Roster?
    var waiters = WaitList<Awaited>()
    /// Whether a background job is writing a new format level to the data directory.
    var isMarking = false
    /// Whether the last write failed because the disk was full. A periodic check clears the flag and retries the write.
    var isOutOfSpace = false

    init(_ roster: Roster, founding: FoundingState) {
        self.roster = roster
        summary = RosterSummary(roster)
        self.founding = founding
        self.founding.update(from: summary)
        news = Roster()
    }

    /// Whether a roster update must be sent to the other nodes at the end of the event loop turn.
    var hasNews: Bool { news != nil }

    /// Adds a node's row to the roster, or merges it with the existing row for that node.
    ///
    /// - Returns: the resulting row, or `nil` if the roster did not change.
    mutating func merge(_ node: Roster.Node) -> Roster.Node? {
        guard let changed = roster.merge(node) else { return nil }
        summary = RosterSummary(roster)
        founding.update(from: summary)
        version += 1
        announce()
        news?.merge(changed)
        return changed
    }

    /// Records that an operator has approved a format level, unless an equal or higher level is already approved.
    mutating func approve(_ level: FormatLevel) {
        guard FormatRules(roster.approvedLevel).needsUpgrade(to: level) else { return }
        roster.approvedLevel = level
        version += 1
        announce()
    }

    /// Schedules a roster update for the other nodes, even if no row has changed.
    mutating func announce() { news = news ?? Roster() }

    /// Returns and clears the pending roster update for the other nodes, or returns `nil` if no update is pending.
    mutating func drainNews() -> Roster? {
        defer { news = nil }
        news?.approvedLevel = roster.approvedLevel
        return news
    }

    // MARK: Saving

    /// Whether all changes are on disk.
    var isSaved: Bool { savedVersion == version }

    /// Returns the roster to write to disk, and records that a write is in progress. Returns `nil` if the roster is
    /// already saved, another write is in progress, or the disk is full.
    mutating func beginSave() -> Roster? {
        guard savingVersion == nil, savedVersion < version, !isOutOfSpace else { return nil }
        savingVersion = version
        return roster
    }

    /// Records that the write started by `beginSave()` has finished. `isDone` is `true` if the write succeeded.
    mutating func saveEnded(_ isDone: Bool) {
        if isDone, let savingVersion { savedVersion = savingVersion }
        savingVersion = nil
    }

    /// Removes and returns the waiting requests whose roster version is saved and whose required format level is at
    /// most `level`.
    mutating func removeSatisfied(level: FormatLevel) -> [WaitList<Awaited>.Waiter] {
        waiters.remove { [savedVersion] in
            $0.awaited.version <= savedVersion && !FormatRules(level).needsUpgrade(to: $0.awaited.level)
        }
    }
}
