import FlotillaMemory
import FlotillaWire
import NIOCore

/// A type-erased state machine, through which a node's kernel applies entries and runs queries. A whole batch of
/// entries needs only one virtual call.
///
/// The class is not thread-safe. Only the kernel that hosts the member may use an instance.
@_documentation(visibility: internal)
open class HostedMachine {
    /// Initialises the base class. Only subclasses call this initialiser.
    public init() {}

    /// Applies committed entries.
    ///
    /// - Parameters:
    ///   - entries: Complete, consecutive log entries that have already been verified.
    ///   - version: The state machine version that the cluster runs. The entries can change the version.
    ///   - replies: Receives one reply for each entry, including entries that are not commands. Pass `nil` if neither
    ///     the replies nor their checksum are needed.
    ///   - effects: Receives the effects that the state machine requests.
    /// - Returns: The index and term of the last entry. Both are zero if `entries` is empty.
    /// - Throws: `MachineFailure` at the first entry that the state machine cannot apply. All earlier entries have been
    ///   applied.
    open func apply(
        _ entries: ByteBuffer, version: inout MachineVersion, replies: inout Replies?, effects: inout Effects
    ) throws(MachineFailure) -> (index: LogIndex, term: Term) {
        preconditionFailure("a hosted machine must apply entries")
    }

    /// Returns `true` if a fast check shows that every state machine version can decode `command`. If the result is
    /// `false`, the command needs the full `check`.
    open func recognizes(_ command: UnsafeRawBufferPointer) -> Bool { false }

    /// Validates a command by decoding it as the given state machine version would, without applying the command.
    ///
    /// - Parameters:
    ///   - isBelowLevel4: Whether members will decode the command by the rules of an earlier format level.
    ///   - header: The header with which the caller appends a valid command. If given, the decoded command may be kept
    ///     until that entry is applied.
    /// - Throws: `WireError` if the command is not valid in that version.
    open func check(
        _ command: ByteBuffer, at version: MachineVersion, isBelowLevel4: Bool, keepingFor header: EntryHeader?
    ) throws(WireError) {
        throw WireError(.malformed, "there is no machine that could read it")
    }

    /// Frees the memory for decoded commands if no command is kept, and returns whether that memory is free.
    open func releaseDecodedCommands() -> Bool { true }

    /// Returns whether the given state machine version can decode `command`.
    open func canRead(_ command: ByteBuffer, at version: MachineVersion) -> Bool {
        (try? check(command, at: version, isBelowLevel4: false, keepingFor: nil)) != nil
    }

    /// Runs an encoded query against the current state.
    ///
    /// - Returns: `nil` if the encoded result was appended to `buffer`. Otherwise, the log read that is needed to
    ///   complete the query.
    /// - Throws: `WireError` if the query cannot be decoded.
    open func answer(
        _ query: ByteBuffer, at context: QueryContext, into buffer: inout ByteBuffer
    ) throws(WireError) -> PendingRead? {
        preconditionFailure("a hosted machine must answer queries")
    }

    /// Runs an encoded query whose result is in one log entry, if that entry is in memory.
    ///
    /// - Parameter entry: Returns the log entry at an index, or `nil` if the entry is not in memory.
    /// - Returns: Whether the result was appended to `buffer`. Otherwise, the query needs `answer(_:at:into:)`.
    open func answerFromMemory(
        _ query: ByteBuffer, entry: (LogIndex) -> ByteBuffer?, into buffer: inout ByteBuffer
    ) -> Bool { false }

    /// Supports long polling for watches. If `query` asks to wait for changes and there are none yet, returns the query
    /// to run after further entries have been applied. Returns `nil` if `query` must run immediately.
    open func queryToRepeat(for query: ByteBuffer) -> ByteBuffer? { nil }

    /// The maximum number of entries that the kernel applies in one batch before it checks the elapsed time.
    package fileprivate(set) final var longestRun = Int.max

    /// Captures the current state for a snapshot. Returns `nil` if the state machine does not support snapshots.
    open func freeze() -> StateSnapshot? { nil }

    /// Restores the next chunk of a snapshot into a newly created state machine.
    ///
    /// - Throws: `WireError` if the chunk is rejected. The caller must then discard the state machine.
    open func restore(_ piece: ByteBuffer) throws(WireError) {
        throw WireError(.malformed, "the machine knows no snapshots")
    }

    /// Completes a restore after the last chunk of the snapshot.
    ///
    /// - Throws: `WireError` if chunks are missing. The caller must then discard the state machine.
    open func finishRestore() throws(WireError) {}

    /// The fields in the restored snapshot that the state machine does not decode, or `nil` without a restore.
    package final var lostFields: LostFields?

    /// An error message for each declaration of the state machine that is ignored because of its type.
    package var ignoredDeclarations: [String] { [] }

    /// The cluster's client sessions as of the last applied entry.
    open var sessions: SessionTable { SessionTable() }

    /// Restores the next chunk of the session table. All session chunks must be restored before the first chunk of the
    /// state.
    ///
    /// - Throws: `WireError` if the chunk is rejected. The caller must then discard the state machine.
    open func restoreSessions(_ piece: ByteBuffer) throws(WireError) {
        throw WireError(.malformed, "the machine knows no sessions")
    }

    /// Notifies the state machine that its member has a new role.
    open func entered(_ role: MachineRole, effects: inout Effects) {}

    /// Calls the state machine's `tick(at:effects:)`.
    open func tick(at time: LeaderTime, effects: inout Effects) {}

    /// Notifies a state machine that was restored from another member's snapshot that it has replaced `old`. Both state
    /// machines must have the same type.
    open func installed(at index: LogIndex, replacing old: HostedMachine, effects: inout Effects) {}

    /// Passes an event to the member's `Aux` value.
    ///
    /// - Returns: The encoded reply, or `nil` if there is no reply.
    /// - Throws: `WireError` if the event's command cannot be decoded.
    open func tellAux(
        _ event: RawAuxEvent, at context: AuxContext, effects: inout Effects
    ) throws(WireError) -> ByteBuffer? { nil }

    /// Whether the state machine declares an `Aux` type for member-local state.
    open var hasAux: Bool { false }

    /// The state machine versions that this code can run.
    open var versions: ClosedRange<MachineVersion> { 0...0 }

    /// Whether equal states produce identical snapshots, so that members can compare their states.
    open var hasComparableSnapshots: Bool { false }

    /// The values that describe the state in status overviews and metrics.
    open var overview: [NamedValue] { [] }

    /// Returns the metrics that depend on the current time.
    package func ages(at now: LeaderTime) -> [NamedValue] { [] }

    /// The estimated size in bytes of a snapshot and of the log entries that the snapshot references, or `nil` if the
    /// state machine provides no estimate.
    open var estimatedLiveBytes: Int? { nil }

    /// The estimated memory use of the state and the sessions in bytes, or `nil` if the state machine provides no
    /// estimate.
    open var estimatedMemoryBytes: Int? { nil }

    /// Whether an encoded command can make the state larger.
    open func mayGrow(_ command: ByteBuffer, at version: MachineVersion) -> Bool { false }

    /// The number of bytes of memory that hold old revisions, which `dropHistory(effects:)` can free.
    open var historyBytes: Int { 0 }

    /// Asks the leader's state machine to append a command that discards some old revisions, to free memory.
    open func dropHistory(effects: inout Effects) {}

    /// The memory ranges outside this object that the next command will probably access, for prefetching.
    package var memory: [MemoryRange] { [] }
}

/// Hosts a state machine of a known type.
@_documentation(visibility: internal)
public final class MachineHost<Machine: StateMachine>: HostedMachine {
    /// The hosted state machine, which holds the replicated state.
    @usableFromInline var machine: Machine
    @usableFromInline var table = SessionTable()
    @usableFromInline var decoded: DecodedCommands<Machine.Command>?
    private var aux: Machine.Aux
    /// The timers for the state machine's deadlines. Set only while the member is the leader and the state machine
    /// conforms to `MachineWithDeadlines`.
    @usableFromInline var deadlineTimers: DeadlineTimers?
    /// The snapshot chunks collected for a `WholeSnapshotMachine`, which restores all chunks in one call.
    private var pieces: [ByteBuffer] = []
    /// The configuration of an application's state machine, with which the host creates a copy to check a snapshot.
    private var configuration: MachineConfiguration?

    private let watched = Machine.self as? any MachineWithWatches.Type
    private let withValuesInLog = Machine.self as? any MachineWithValuesInLog.Type
    private let withHistory = Machine.self as? any MachineWithHistory.Type

    /// The current state, for queries that run in the node's own process.
    package var state: Machine { machine }

    /// Creates a host for a state machine and the member's `Aux` value.
    public init(_ machine: Machine, aux: Machine.Aux) {
        self.machine = machine
        self.aux = aux
        super.init()
        if Machine.self is any MachineWithScans.Type { longestRun = 8 }
    }

    /// Creates a host for an application's state machine in its initial state.
    package convenience init(configuration: MachineConfiguration) throws {
        self.init(try Machine(configuration: configuration), aux: Machine.makeAux(configuration: configuration))
        self.configuration = configuration
    }

    /// Creates a host for a state machine that has no `Aux` value.
    public convenience init(_ machine: Machine) where Machine.Aux == Nothing { self.init(machine, aux: Nothing()) }

    @inlinable
    public override func apply(
        _ entries: ByteBuffer, version: inout MachineVersion, replies: inout Replies?, effects: inout Effects
    ) throws(MachineFailure) -> (index: LogIndex, term: Term) {
        let start = effects.list.count
        deadlineTimers?.noteTimeouts(in: entries)
        if let decoded { effects.decodedCommands = decoded }
        defer {
            effects.decodedCommands = nil
            deadlineTimers?.note(effects, from: start)
        }
        return try machine.applyRun(entries, version: &version, sessions: &table, replies: &replies, effects: &effects)
    }

    public override func recognizes(_ command: UnsafeRawBufferPointer) -> Bool { Machine.recognizesEncoded(command) }

    public override func check(
        _ command: ByteBuffer, at version: MachineVersion, isBelowLevel4: Bool, keepingFor header: EntryHeader?
    ) throws(WireError) {
        var reader = WireReader(command: command, rules: isBelowLevel4 ? .both : .current)
        let command = try Machine.readCommand(from: &reader, at: version)
        guard let header else { return }
        if decoded == nil { decoded = DecodedCommands() }
        decoded?.keep(command, of: header)
    }

    public override func releaseDecodedCommands() -> Bool {
        if decoded?.count == 0 { decoded = nil }
        return decoded == nil
    }

    @inlinable
    public override func answer(
        _ query: ByteBuffer, at context: QueryContext, into buffer: inout ByteBuffer
    ) throws(WireError) -> PendingRead? {
        try Self.answer(query, by: &machine, at: context, into: &buffer)
    }

    /// Runs an encoded query against `machine`.
    ///
    /// - Parameter machine: The state, which is not modified. The parameter is `inout` to avoid a copy, which would
    ///   never be released if the query trapped.
    @usableFromInline @inline(never)
    static func answer(
        _ query: ByteBuffer, by machine: inout Machine, at context: QueryContext, into buffer: inout ByteBuffer
    ) throws(WireError) -> PendingRead? {
        try machine.answerQuery(query, at: context, into: &buffer)
    }

    public override func answerFromMemory(
        _ query: ByteBuffer, entry: (LogIndex) -> ByteBuffer?, into buffer: inout ByteBuffer
    ) -> Bool { withValuesInLog?.answerFromMemory(query, in: self, entry: entry, into: &buffer) ?? false }

    public override func queryToRepeat(for query: ByteBuffer) -> ByteBuffer? {
        watched?.queryToRepeat(for: query, in: self)
    }

    public override func freeze() -> StateSnapshot? {
        var snapshot: StateSnapshot?
        do { snapshot = try EncodingFailures.rejecting { machine.snapshot() } } catch {
            return StateSnapshot(from: error) { throw $0 }
        }
        if let configuration, let whole = snapshot?.whole {
            snapshot?.verified = { [machine] in
                let pieces = try EncodingFailures.rejecting(in: whole)
                return (pieces, try Self.verify(pieces, of: machine, configuration))
            }
        }
        return snapshot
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
        lostFields = lostFields ?? LostFields(dropped: Machine.droppedFields, cached: Machine.cachedFields)
        try lostFields?.collect(in: body)
    }

    package override var ignoredDeclarations: [String] { machine._ignoredDeclarations }

    /// Passes all collected snapshot chunks to the state machine's `restore(whole:)`.
    ///
    /// - Parameter type: `Machine.self`, cast to a `WholeSnapshotMachine` type.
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
        decoded = nil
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
        // Snapshots do not contain the `Aux` value, so carry the value over from the replaced host.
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

    package override func ages(at now: LeaderTime) -> [NamedValue] {
        (machine as? any MachineWithAges)?.ages(at: now) ?? []
    }

    public override var estimatedLiveBytes: Int? { machine.estimatedLiveBytes }

    public override var estimatedMemoryBytes: Int? {
        // Clamp the estimate, so that the sum over all state machines of the node cannot overflow.
        machine.estimatedMemoryBytes.map { min(max(0, $0), 1 << 42) + table.count * SessionTable.sessionBytes }
    }

    public override func mayGrow(_ command: ByteBuffer, at version: MachineVersion) -> Bool {
        var reader = WireReader(command)
        // Return `false` for an undecodable command, because the leader rejects that command with a more specific
        // error.
        return (try? Machine.readCommand(from: &reader, at: version)).map(machine.mayGrow) ?? false
    }

    public override var historyBytes: Int { withHistory?.historyBytes(in: self) ?? 0 }

    public override func dropHistory(effects: inout Effects) { withHistory?.dropHistory(in: self, effects: &effects) }

    package override var memory: [MemoryRange] { table.memory + ((machine as? any MachineWithHotMemory)?.memory ?? []) }
}

/// A state machine that reports the memory ranges that most commands access, so that the node can prefetch them.
package protocol MachineWithHotMemory {
    var memory: [MemoryRange] { get }
}

/// A state machine with metrics that depend on the current time.
package protocol MachineWithAges {
    func ages(at now: LeaderTime) -> [NamedValue]
}

/// Marks a state machine in which some commands, such as scans, can take a thousand times longer than others. The node
/// applies the entries of such a state machine in small batches.
package protocol MachineWithScans {}

/// A state machine that supports long polling: the node holds a watch query until the state machine has changes to
/// report.
package protocol MachineWithWatches {
    /// See `HostedMachine.queryToRepeat(for:)`.
    static func queryToRepeat(for query: ByteBuffer, in host: HostedMachine) -> ByteBuffer?
}

/// A state machine that keeps its values in the Raft log, and can answer its commonest query without a `PendingRead`.
package protocol MachineWithValuesInLog {
    /// See `HostedMachine.answerFromMemory(_:entry:into:)`.
    static func answerFromMemory(
        _ query: ByteBuffer, in host: HostedMachine, entry: (LogIndex) -> ByteBuffer?, into buffer: inout ByteBuffer
    ) -> Bool
}

/// A state machine that retains old revisions, and can discard them when its node needs to free space.
package protocol MachineWithHistory {
    /// See `HostedMachine.historyBytes`.
    static func historyBytes(in host: HostedMachine) -> Int
    /// See `HostedMachine.dropHistory(effects:)`.
    static func dropHistory(in host: HostedMachine, effects: inout Effects)
}
