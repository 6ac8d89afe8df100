import FlotillaMachine
import FlotillaWire
import NIOCore

/// A state machine for configuration and coordination that stores keys, values and their history in memory.
///
/// Each write or transaction that changes keys creates one *revision*. Clients can read an earlier revision, or request
/// the changes since that revision, until the revision is *compacted*. A key's ``Lifetime`` can delete the key
/// automatically after a duration, with a lease, or with another key.
///
/// Version 1 of the state machine allows the limits to be changed while the tree is running. Version 1 also retains
/// history beyond ``Settings/historySeconds`` for triggers and standbys, subject to the size limits.
public struct Tree: StateMachine, MachineWithScans {
    /// The name under which nodes register this state machine: `tree`.
    public static var registryName: String { "tree" }
    public static var hasComparableSnapshots: Bool { true }
    public static var versions: ClosedRange<MachineVersion> { 0...1 }

    var version: MachineVersion = 0
    var settings: Settings
    var records = TreeRecords()
    var history: History
    var leases = Leases()
    var triggers = SharedTree<Trigger>()
    var announcements: [Announcement] = []
    /// The newest revision.
    var revision: Int64
    /// The number of changes in the revision in progress. Always 0 between commands.
    var changeCount: UInt32 = 0
    /// The round number that the next `tidy` command, which performs expiry and compaction, must carry to take effect.
    /// A `tidy` command that leaves work undone appends another `tidy` command. The number prevents the leader's
    /// periodic tick from starting a second chain of such commands.
    var tidyRound: Int64 = 0
    var restoration = Restoration.notBegun

    /// Creates an empty tree with the given settings.
    public init(settings: Settings = Settings()) {
        self.settings = settings
        revision = settings.firstRevision
        history = History(startingAt: revision > 1 ? revision : -1)
    }

    /// Creates an empty tree from the cluster's settings, or with the default settings if the cluster has none.
    ///
    /// - Throws: `WireError` if the settings are malformed or a value is outside its range.
    public init(configuration: MachineConfiguration) throws {
        let bytes = configuration.settings
        self.init(settings: bytes.readableBytes == 0 ? Settings() : try Settings(wholePiece: bytes))
    }

    public mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Reply {
        let before = revision
        let outcome: Outcome
        do { outcome = try run(command, at: context, &effects) } catch { outcome = .refused(error) }
        // In version 1, new limits take effect with the next entry. Changing that would make members diverge.
        if case .changeLimits = command { return reply(outcome) }
        finishEntry(after: before, at: context.time, &effects)
        return reply(outcome)
    }

    private mutating func run(
        _ command: Command, at context: ApplyContext, _ effects: inout Effects
    ) throws(Refusal) -> Outcome {
        switch command {
        case .perform(let operation): return try perform(operation)
        case .grant(let lease, let seconds): return .leases([try grant(lease, seconds: seconds)])
        case .keepAlive(let list): return .leases(list.compactMap { leases.renew($0) })
        case .revoke(let lease): try revoke(lease)
        case .compact(let revision): try compact(to: revision)
        case .raiseRevision(let revision): try raiseRevision(to: revision)
        case .claimTrigger(let name, let lease, let pattern):
            return .position(try claimTrigger(name, on: pattern, for: lease))
        case .moveTrigger(let name, let lease, let position): try moveTrigger(name, of: lease, to: position)
        case .deleteTrigger(let name): return .deleted(count: deleteTrigger(name) ? 1 : 0, previous: [])
        case .tidy(let round): if round == tidyRound { tidy(at: context.time, &effects) }
        case .announce(let content): try announce(content, in: context.session, &effects)
        case .changeLimits(let changes): changeLimits(changes, at: context)
        }
        return .done
    }

    public mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) {
        if case .down(let session, _) = event { announcements.removeAll { $0.session == session } }
        if case .versionChanged = event { upgrade() }
        guard case .timeout = event else { return }
        let before = revision
        leases.advanceClock(in: context.term)
        tidy(at: context.time, &effects)
        finishEntry(after: before, at: context.time, &effects)
    }

    /// Advances the revision to `floor` and discards the history, unless the tree has already reached that revision.
    public mutating func raiseNumbers(to floor: UInt64, at context: ApplyContext) {
        // The call fails only if the tree has already reached `floor`. The floor is a time in microseconds, which is
        // far below the revision limit.
        try? raiseRevision(to: Int64(clamping: floor))
    }

    public func entered(_ role: MachineRole, effects: inout Effects) {
        guard role == .leader else { return }
        if leases.isTimerSet { Leases.setTimer(&effects) }
        for announcement in announcements { effects.monitor(announcement.session) }
    }

    public func tick(at time: LeaderTime, effects: inout Effects) {
        if needsSweep || history.isDue(at: time, isTooLong: isHistoryTooLong) {
            effects.append(Command.tidy(round: tidyRound))
        }
    }

    /// Performs a bounded amount of expiry and compaction. If work remains, asks the leader to append another `tidy`
    /// command immediately.
    private mutating func tidy(at time: LeaderTime, _ effects: inout Effects) {
        tidyRound += 1
        let hasMoreExpiries = expire()
        advanceHistory(to: time)
        sweep(atMost: Limits.operations)
        if hasMoreExpiries || needsSweep { effects.append(Command.tidy(round: tidyRound)) }
    }

    private mutating func finishEntry(after before: Int64, at time: LeaderTime, _ effects: inout Effects) {
        if revision > before { history.note(revision, at: time, keptFor: settings.historySeconds) }
        advanceHistory(to: time)
        sweep(atMost: 100)
        guard !leases.isTimerSet, leases.count > 0 || records.dependents.count > records.ownedCount else { return }
        leases.isTimerSet = true
        Leases.setTimer(&effects)
    }

    public func answer(_ query: Query, at context: QueryContext) -> Reply {
        do { return reply(try outcome(of: query)) } catch { return reply(.refused(error)) }
    }

    @_documentation(visibility: internal)
    public func answerQuery(
        _ query: ByteBuffer, at context: QueryContext, into buffer: inout ByteBuffer
    ) throws(WireError) -> PendingRead? {
        var reader = WireReader(query: query)
        switch try Query(from: &reader) {
        case .page(let read) where read.order == nil && read.content != .count:
            do { try writePage(of: read, into: &buffer) } catch { reply(.refused(error)).encode(into: &buffer) }
        case let other: answer(other, at: context).encode(into: &buffer)
        }
        return nil
    }

    private func outcome(of query: Query) throws(Refusal) -> Outcome {
        switch query {
        case .revision: return .done
        case .page(let read):
            var budget = TreeBudget.page
            try checkReadable(max(0, read.revision))
            return .page(try page(of: read, &budget))
        case .perform(let operation):
            var copy = self
            return try copy.perform(operation, mayWrite: false)
        case .changes(let request): return .changes(try changes(request))
        case .leases(let first, let limit): return .leases(leases.list(from: first, limit: limit))
        case .keys(let lease, let start): return .page(try keys(of: lease, from: start))
        case .status: return .status(status)
        }
    }

    func reply(_ outcome: Outcome) -> Reply {
        Reply(revision: revision, compactedRevision: max(0, history.compacted), outcome: outcome)
    }

    public var overview: [NamedValue] {
        [
            NamedValue("keys", UInt64(records.keys.count)), NamedValue("tree_revision", UInt64(revision)),
            NamedValue("tree_compacted_revision", UInt64(clamping: history.compacted)),
            NamedValue("tree_live_bytes", UInt64(liveBytes)),
            NamedValue("tree_history_bytes", UInt64(records.historyBytes)),
            NamedValue(.treeMaxBytes, UInt64(settings.maxBytes)), NamedValue("tree_leases", UInt64(leases.count)),
            NamedValue("tree_triggers", UInt64(triggers.count)), NamedValue(.treeUsedBytes, UInt64(usedBytes)),
        ] + triggerLag
    }
}
