import FlotillaMemory
import FlotillaWire
import NIOCore

/// A state machine of any type, as the kernel uses it. One virtual call serves a whole run of entries.
///
/// Not thread-safe: it belongs to the kernel that hosts its server.
@_documentation(visibility: internal)
open class HostedMachine {
    /// For subclasses.
    public init() {}

    /// Applies committed entries.
    ///
    /// - Parameters:
    ///   - entries: whole entries that were verified, one after the other.
    ///   - version: the machine version that the cluster runs. Changed by the entries.
    ///   - replies: gets one reply for each entry, also for those that are no commands. `nil` if nobody needs replies
    ///     or their checksum.
    ///   - effects: gets the machine's effects.
    /// - Returns: index and term of the last entry; both zero if there is none.
    /// - Throws: `MachineFailure` at the first entry that the machine can't apply. Those before it are applied.
    open func apply(
        _ entries: ByteBuffer, version: inout MachineVersion, replies: inout Replies?, effects: inout Effects
    ) throws(MachineFailure) -> (index: LogIndex, term: Term) {
        preconditionFailure("a hosted machine must apply entries")
    }

    /// Whether every version of the machine can read a command, as far as a quick look tells.
    open func recognizes(_ command: UnsafeRawBufferPointer) -> Bool { false }

    /// Reads a command as a version of the machine does, and does nothing with it.
    ///
    /// - Throws: `WireError` if that version has no such command.
    open func check(_ command: ByteBuffer, at version: MachineVersion) throws(WireError) {
        throw WireError(.malformed, "there is no machine that could read it")
    }

    /// Whether a version of the machine can read a command.
    open func canRead(_ command: ByteBuffer, at version: MachineVersion) -> Bool {
        (try? check(command, at: version)) != nil
    }

    /// Answers an encoded query.
    ///
    /// - Returns: `nil` if the encoded answer was appended to `buffer`; otherwise what must be read from the log for
    ///   it.
    /// - Throws: `WireError` if the query can't be read.
    open func answer(
        _ query: ByteBuffer, at context: QueryContext, into buffer: inout ByteBuffer
    ) throws(WireError) -> PendingRead? {
        preconditionFailure("a hosted machine must answer queries")
    }

    /// For the query of a watch that wants to wait for news, and has none: the query to ask in its place after later
    /// entries. `nil` for any query that is to be answered now.
    open func queryToRepeat(for query: ByteBuffer) -> ByteBuffer? { nil }

    /// The most entries that are applied between two looks at the clock.
    package fileprivate(set) final var longestRun = Int.max

    /// Freezes the state for a snapshot; `nil` if the machine has none.
    open func freeze() -> StateSnapshot? { nil }

    /// Restores the next piece of a snapshot into a new machine.
    ///
    /// - Throws: `WireError` if the piece is refused. Discard the machine then.
    open func restore(_ piece: ByteBuffer) throws(WireError) {
        throw WireError(.malformed, "the machine knows no snapshots")
    }

    /// Ends the restoring.
    ///
    /// - Throws: `WireError` if pieces are missing. Discard the machine then.
    open func finishRestore() throws(WireError) {}

    /// The fields of the restored snapshot that this code does not have, in words.
    package var lostFields: [String] { [] }

    /// An error message for each declaration of the state machine that is ignored because of its type.
    package var ignoredDeclarations: [String] { [] }

    /// The client sessions. They change as entries are applied.
    open var sessions: SessionTable { SessionTable() }

    /// Restores the next piece of the client sessions. All of them come before the first piece of the state.
    ///
    /// - Throws: `WireError` if the piece is refused. Discard the machine then.
    open func restoreSessions(_ piece: ByteBuffer) throws(WireError) {
        throw WireError(.malformed, "the machine knows no sessions")
    }

    /// Tells the machine the new role of its server.
    open func entered(_ role: MachineRole, effects: inout Effects) {}

    /// Calls the machine's `tick`.
    open func tick(at time: LeaderTime, effects: inout Effects) {}

    /// Tells the machine that its state has replaced that of `old`, which has the same type.
    open func installed(at index: LogIndex, replacing old: HostedMachine, effects: inout Effects) {}

    /// Passes an event to the member's `Aux` value.
    ///
    /// - Returns: the encoded reply; `nil` if there is none.
    /// - Throws: `WireError` if the command can't be read.
    open func tellAux(
        _ event: RawAuxEvent, at context: AuxContext, effects: inout Effects
    ) throws(WireError) -> ByteBuffer? { nil }

    /// Whether members have an `Aux` value.
    open var hasAux: Bool { false }

    /// The versions of the machine that this code can run.
    open var versions: ClosedRange<MachineVersion> { 0...0 }

    /// Whether equal states give equal snapshots.
    open var hasComparableSnapshots: Bool { false }

    /// What overviews show of the state.
    open var overview: [NamedValue] { [] }

    /// The machine's estimate of its snapshot and of the entries that this needs, in bytes; `nil` if it has none.
    open var estimatedLiveBytes: Int? { nil }

    /// The memory of the state and the sessions in bytes; `nil` if the machine has no estimate.
    open var estimatedMemoryBytes: Int? { nil }

    /// Whether an encoded command can make the state larger.
    open func mayGrow(_ command: ByteBuffer, at version: MachineVersion) -> Bool { false }

    /// The part of the memory that is history which the machine may drop.
    open var historyBytes: Int { 0 }

    /// Has the machine of a leader append a command that drops some of that history.
    open func dropHistory(effects: inout Effects) {}

    /// The memory outside of this object that the next command probably needs.
    package var memory: [MemoryRange] { [] }
}

/// Hosts a state machine of a known type.
@_documentation(visibility: internal)
public final class MachineHost<Machine: StateMachine>: HostedMachine {
    /// The state.
    @usableFromInline var machine: Machine
    @usableFromInline var table = SessionTable()
    private var aux: Machine.Aux
    /// `nil` unless the machine has deadlines and its server leads.
    @usableFromInline var deadlineTimers: DeadlineTimers?
    /// The pieces of a snapshot that the machine takes all at once.
    private var pieces: [ByteBuffer] = []
    /// `nil` unless the state was restored.
    private var lost: LostFields?

    private let watched = Machine.self as? any MachineWithWatches.Type
    private let withHistory = Machine.self as? any MachineWithHistory.Type

    /// The state, for queries from the node's own process.
    package var state: Machine { machine }

    /// Hosts a machine with the member's `Aux` value.
    public init(_ machine: Machine, aux: Machine.Aux) {
        self.machine = machine
        self.aux = aux
        super.init()
        if Machine.self is any MachineWithScans.Type { longestRun = 8 }
    }

    /// Hosts a machine without an `Aux` value.
    public convenience init(_ machine: Machine) where Machine.Aux == Nothing { self.init(machine, aux: Nothing()) }

    @inlinable
    public override func apply(
        _ entries: ByteBuffer, version: inout MachineVersion, replies: inout Replies?, effects: inout Effects
    ) throws(MachineFailure) -> (index: LogIndex, term: Term) {
        let start = effects.list.count
        deadlineTimers?.noteTimeouts(in: entries)
        defer { deadlineTimers?.note(effects, from: start) }
        return try machine.applyRun(entries, version: &version, sessions: &table, replies: &replies, effects: &effects)
    }

    public override func recognizes(_ command: UnsafeRawBufferPointer) -> Bool { Machine.recognizesEncoded(command) }

    public override func check(_ command: ByteBuffer, at version: MachineVersion) throws(WireError) {
        var reader = WireReader(command)
        _ = try Machine.readCommand(from: &reader, at: version)
    }

    @inlinable
    public override func answer(
        _ query: ByteBuffer, at context: QueryContext, into buffer: inout ByteBuffer
    ) throws(WireError) -> PendingRead? {
        try Self.answer(query, by: &machine, at: context, into: &buffer)
    }

    /// - Parameter machine: is not changed. As `inout` it is not copied: a thread that traps would keep its copy for ever.
    @usableFromInline @inline(never)
    static func answer(
        _ query: ByteBuffer, by machine: inout Machine, at context: QueryContext, into buffer: inout ByteBuffer
    ) throws(WireError) -> PendingRead? {
        try machine.answerQuery(query, at: context, into: &buffer)
    }

    public override func queryToRepeat(for query: ByteBuffer) -> ByteBuffer? {
        watched?.queryToRepeat(for: query, in: self)
    }

    public override func freeze() -> StateSnapshot? {
        do { return try EncodingFailures.rejecting { machine.snapshot() } } catch {
            return StateSnapshot(from: error) { throw $0 }
        }
    }

    public override func restore(_ piece: ByteBuffer) throws(WireError) {
        if Machine.self is any WholeSnapshotMachine.Type { return pieces.append(piece) }
        try collectingLostFields { () throws(WireError) in try machine.restore(piece) }
    }

    public override func finishRestore() throws(WireError) {
        try collectingLostFields { () throws(WireError) in
            if let type = Machine.self as? any WholeSnapshotMachine.Type { try restoreWhole(as: type) }
            try machine.finishRestore()
        }
    }

    private func collectingLostFields(_ body: () throws(WireError) -> Void) throws(WireError) {
        lost = lost ?? LostFields(dropped: Machine.droppedFields)
        try lost?.collect(in: body)
    }

    package override var lostFields: [String] { lost?.descriptions ?? [] }

    package override var ignoredDeclarations: [String] { machine._ignoredDeclarations }

    /// - Parameter type: the machine's own, as one that takes all pieces at once.
    private func restoreWhole<Whole: WholeSnapshotMachine>(as type: Whole.Type) throws(WireError) {
        guard var state = machine as? Whole else { return }
        let all = pieces
        pieces = []
        try state.restore(whole: all)
        if let state = state as? Machine { machine = state }
    }

    public override var sessions: SessionTable { table }

    public override func restoreSessions(_ piece: ByteBuffer) throws(WireError) { try table.restore(piece) }

    public override func entered(_ role: MachineRole, effects: inout Effects) {
        let start = effects.list.count
        machine.entered(role, effects: &effects)
        deadlineTimers = role == .leader && Machine.self is any MachineWithDeadlines.Type ? DeadlineTimers() : nil
        deadlineTimers?.note(effects, from: start)
        followDeadlines(&effects)
    }

    public override func tick(at time: LeaderTime, effects: inout Effects) {
        machine.tick(at: time, effects: &effects)
        if deadlineTimers?.tick() == true { followDeadlines(&effects) }
    }

    private func followDeadlines(_ effects: inout Effects) {
        guard deadlineTimers != nil, let deadlines = (machine as? any MachineWithDeadlines)?.deadlines else { return }
        deadlineTimers?.follow(deadlines, effects: &effects)
    }

    public override func installed(at index: LogIndex, replacing old: HostedMachine, effects: inout Effects) {
        guard let old = old as? MachineHost<Machine> else { return }
        // A snapshot has no `Aux` value, so the member keeps its own.
        aux = old.aux
        machine.snapshotInstalled(at: index, replacing: old.machine, effects: &effects)
    }

    public override func tellAux(
        _ event: RawAuxEvent, at context: AuxContext, effects: inout Effects
    ) throws(WireError) -> ByteBuffer? {
        let event: AuxEvent<Machine.AuxCommand> =
            switch event {
            case .call(let bytes): .call(try Self.auxCommand(in: bytes))
            case .cast(let bytes): .cast(try Self.auxCommand(in: bytes))
            case .applied: .applied
            case .tick: .tick
            case .down(let session, let reason): .down(session, reason)
            case .nodeUp(let node): .nodeUp(node)
            case .nodeDown(let node): .nodeDown(node)
            }
        return machine.handle(event, aux: &aux, at: context, effects: &effects).map { reply in
            var buffer = ByteBuffer()
            reply.encode(into: &buffer)
            return buffer
        }
    }

    private static func auxCommand(in bytes: ByteBuffer) throws(WireError) -> Machine.AuxCommand {
        var reader = WireReader(query: bytes)
        return try Machine.AuxCommand(from: &reader)
    }

    public override var hasAux: Bool { Machine.Aux.self != Nothing.self }

    public override var versions: ClosedRange<MachineVersion> { Machine.versions }

    public override var hasComparableSnapshots: Bool { Machine.hasComparableSnapshots }

    public override var overview: [NamedValue] { machine.overview }

    public override var estimatedLiveBytes: Int? { machine.estimatedLiveBytes }

    public override var estimatedMemoryBytes: Int? {
        // The bound keeps the sum of all machines from overflowing.
        machine.estimatedMemoryBytes.map { min(max(0, $0), 1 << 42) + table.count * SessionTable.sessionBytes }
    }

    public override func mayGrow(_ command: ByteBuffer, at version: MachineVersion) -> Bool {
        var reader = WireReader(command)
        // The leader refuses a command that can't be read, with a better reason.
        return (try? Machine.readCommand(from: &reader, at: version)).map(machine.mayGrow) ?? false
    }

    public override var historyBytes: Int { withHistory?.historyBytes(in: self) ?? 0 }

    public override func dropHistory(effects: inout Effects) { withHistory?.dropHistory(in: self, effects: &effects) }

    package override var memory: [MemoryRange] { table.memory + ((machine as? any MachineWithHotMemory)?.memory ?? []) }
}

/// A state machine that knows which of its memory most commands need.
package protocol MachineWithHotMemory {
    var memory: [MemoryRange] { get }
}

/// A state machine with commands that take a thousand times as long as its others.
package protocol MachineWithScans {}

/// A state machine whose queries can wait in the node until it has news for them.
package protocol MachineWithWatches {
    /// See `HostedMachine.queryToRepeat(for:)`.
    static func queryToRepeat(for query: ByteBuffer, in host: HostedMachine) -> ByteBuffer?
}

/// A state machine with a history that it can drop when its node needs the room.
package protocol MachineWithHistory {
    /// See `HostedMachine.historyBytes`.
    static func historyBytes(in host: HostedMachine) -> Int
    /// See `HostedMachine.dropHistory(effects:)`.
    static func dropHistory(in host: HostedMachine, effects: inout Effects)
}
