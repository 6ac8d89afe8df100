import FlotillaFleet
import FlotillaWire

/// This node's copy of the roster, and how much of it is on disk and with the other nodes.
struct RosterBook {
    /// What a request waits for: the roster is on disk as it was then.
    struct Awaited {
        /// Whether the answer is the roster; otherwise it is `done`.
        var wantsRoster: Bool
        /// The format level that the node must have by then.
        var level = FormatLevel.original
        var version: UInt64
    }

    private(set) var roster: Roster
    private(set) var summary: RosterSummary
    /// Invariant: has the fleet IDs of `standing`.
    var founding: FoundingState
    /// Counts the changes.
    private(set) var version: UInt64 = 1
    private var savedVersion: UInt64 = 0
    /// The version that is being written.
    private var savingVersion: UInt64?
    /// The rows that have changed since the other nodes were told; `nil` if there is nothing to tell.
    private var news: Roster?
    var waiters = WaitList<Awaited>()
    /// Whether a job is marking the data directory with a format level.
    var isMarking = false
    /// Whether the last write has found the disk full. Housekeeping tries again.
    var isOutOfSpace = false

    init(_ roster: Roster, founding: FoundingState) {
        self.roster = roster
        summary = RosterSummary(roster)
        self.founding = founding
        self.founding.update(from: summary)
        news = Roster()
    }

    /// Whether the end of the turn has something to do.
    var hasNews: Bool { news != nil }

    /// Adds a row, or merges it with the one that is there.
    ///
    /// - Returns: the row if that has changed it.
    mutating func merge(_ node: Roster.Node) -> Roster.Node? {
        guard let changed = roster.merge(node) else { return nil }
        summary = RosterSummary(roster)
        founding.update(from: summary)
        version += 1
        announce()
        news?.merge(changed)
        return changed
    }

    /// Raises the level that an operator has approved.
    mutating func approve(_ level: FormatLevel) {
        guard FormatRules(roster.approvedLevel).needsUpgrade(to: level) else { return }
        roster.approvedLevel = level
        version += 1
        announce()
    }

    /// Has the other nodes get an update, even if no row has changed.
    mutating func announce() { news = news ?? Roster() }

    /// Takes what the other nodes must be told.
    mutating func drainNews() -> Roster? {
        defer { news = nil }
        news?.approvedLevel = roster.approvedLevel
        return news
    }

    // MARK: Saving

    /// Whether all changes are on disk.
    var isSaved: Bool { savedVersion == version }

    /// Takes what is to be written next; `nil` if all is on disk, or a write is under way.
    mutating func beginSave() -> Roster? {
        guard savingVersion == nil, savedVersion < version, !isOutOfSpace else { return nil }
        savingVersion = version
        return roster
    }

    /// Called when a write has succeeded or failed.
    mutating func saveEnded(_ isDone: Bool) {
        if isDone, let savingVersion { savedVersion = savingVersion }
        savingVersion = nil
    }

    /// Takes the requests that can be answered by a node with this level.
    mutating func removeSatisfied(level: FormatLevel) -> [WaitList<Awaited>.Waiter] {
        waiters.remove { [savedVersion] in
            $0.awaited.version <= savedVersion && !FormatRules(level).needsUpgrade(to: $0.awaited.level)
        }
    }
}
