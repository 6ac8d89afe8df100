import FlotillaWire
import NIOCore

/// A replicated state machine: a value that changes only by commands, and is the same on every member of its cluster.
///
/// ```swift
/// struct Adder: StateMachine, WireCodable {
///     private var sum: Int64 = 0
///
///     init(configuration: MachineConfiguration) {}
///
///     mutating func apply(_ command: Int64, at context: ApplyContext, effects: inout Effects) -> Int64 {
///         sum &+= command
///         return sum
///     }
///
///     func answer(_ query: Nothing, at context: QueryContext) -> Int64 { sum }
///
///     // The snapshot of a `WireCodable` machine is its encoding.
///     func encode(into buffer: inout ByteBuffer) { sum.encode(into: &buffer) }
///     init(from reader: inout WireReader) throws(WireError) { sum = try Int64(from: &reader) }
/// }
/// ```
///
/// **Determinism.** `apply` and `handle(_:at:effects:)` must do the same on every member. They must not use a clock
/// (use `context.time`), random numbers, or the order of a `Dictionary` or a `Set` where it could show in the state, a
/// reply or an effect.
///
/// **Snapshots.** A log can be compacted only up to a snapshot. Make a machine with a small state `WireCodable`, as
/// above. One with a large state implements `snapshot()` and `restore(_:)`.
///
/// **Threads.** Snapshots are written and restored on background threads. All other functions run on the node's event
/// loop, or on a thread that it waits for. Every cluster of the node waits with it, so they must be quick and never block.
public protocol StateMachine: Sendable {
    /// A request that changes the state.
    associatedtype Command: WireCodable
    // If `Reply` cannot be inferred, the compiler's error quotes the two lines above the declaration.
    /// The result of a command, for its sender.
    ///
    /// The type must conform to `FlotillaCodable` or `WireCodable`.
    /// Instead of `Result<Void, E>`, use `Result<Nothing, E>` and return `.success(Nothing())`.
    associatedtype Reply: WireCodable
    /// A request that reads the state.
    associatedtype Query: WireCodable
    /// The result of a query, for its sender.
    associatedtype Answer: WireCodable
    /// A value that the state machine sends to a client session with `Effects.send`.
    associatedtype Message: WireCodable = Nothing
    /// A value that each member has beside the state, for example statistics or a cache. It is neither replicated nor
    /// kept over a restart.
    associatedtype Aux: Sendable = Nothing
    /// A command to a member's `Aux` value.
    associatedtype AuxCommand: WireCodable = Nothing
    /// The reply of a member's `Aux` value.
    associatedtype AuxReply: WireCodable = Nothing

    /// The name under which nodes know the machine, unless it is registered under another. The name of the type by default.
    ///
    /// Every cluster stores it. If you rename the type, set this to the old name.
    static var registryName: String { get }

    /// The versions of the machine that this code can run. 0 only, by default.
    ///
    /// A cluster runs the highest version that all its members can run. Commands are applied as
    /// `ApplyContext.machineVersion` says. Keep a version for as long as a member's log or newest snapshot goes back to
    /// that version.
    ///
    /// Write the type explicitly. `static let versions = 0...1` is a range of `Int`, and does not implement this property.
    static var versions: ClosedRange<MachineVersion> { get }

    /// Whether equal states give equal snapshots. `true` for a `CodableMachine`, and otherwise `false` by default.
    ///
    /// If `true`, members compare their states periodically. The bytes therefore must not depend on the order of a
    /// `Dictionary` or a `Set`, nor on the way in which the state was reached; a restored state must give the bytes
    /// that it was restored from.
    static var hasComparableSnapshots: Bool { get }

    /// The names of `Codable` fields that earlier code had anywhere in the state, and that are removed on purpose.
    ///
    /// A node also discards any other unknown field of a snapshot, but logs a warning, and `TestCluster.upgrade` throws.
    /// A `CodableMachine` halts instead if the snapshot also lacks a non-optional field, because that indicates a rename.
    static var droppedFields: Set<String> { get }

    /// Makes the state before the first command. Called on every member when its server starts, and before a snapshot
    /// is restored.
    ///
    /// - Throws: An error if the configuration is invalid. The cluster is then not created.
    init(configuration: MachineConfiguration) throws

    /// Reads a command. Called on the leader before it appends the command, and on every member before `apply`. By
    /// default, reads whatever `Command` can read.
    ///
    /// Code that knows a new command must refuse it while the cluster runs a version without it: members with older
    /// code can't read it, and all must agree.
    ///
    /// - Parameter version: the version that the cluster runs.
    /// - Throws: `WireError` if there is no such command. The leader refuses it then. A member halts if it can't read a
    ///   command that a leader has accepted.
    static func readCommand(from reader: inout WireReader, at version: MachineVersion) throws(WireError) -> Command

    /// Returns whether an encoded command is valid in every version, so that the leader can skip `readCommand`.
    ///
    /// Implement this optimisation together with `applyEncoded`.
    ///
    /// - Returns: `false`, which is the default, to leave the check to `readCommand`.
    static func recognizesEncoded(_ command: UnsafeRawBufferPointer) -> Bool

    /// Applies a committed command. Called on every member, in the order of the log, once for each command. After a
    /// restart a member applies the commands since its last snapshot again.
    ///
    /// To reject a command, return a reply that describes the error.
    ///
    /// - Throws: An error only if the state machine cannot continue. The member then halts at this command. The node's
    ///   other members are not affected.
    mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) throws -> Reply

    /// Applies a command that needs no reply. Implement this instead of the `apply` that returns one. `Reply` is then
    /// `NoReply`.
    @_disfavoredOverload
    mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) throws

    /// Handles an event that the machine has asked for, such as a timer, or a change of version. Called on every member
    /// in the order of the log, like `apply`, and as deterministic. Does nothing by default.
    ///
    /// - Throws: like `apply`.
    mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) throws

    /// Raises counters whose values must never be used twice, such as order numbers, to at least `floor`. Called on every
    /// member in the order of the log, after a shrink or a restore: the cluster may have given out numbers that this state
    /// lacks. Does nothing by default.
    ///
    /// - Parameter floor: the time in microseconds since 1970. It is above any counter that grows by less than a million a
    ///   second.
    mutating func raiseNumbers(to floor: UInt64, at context: ApplyContext)

    /// Notifies the state machine that its member has a new role.
    ///
    /// Every member calls this method outside the log, so the method can request effects but must not be `mutating`. After
    /// a start, the roles `recovered` and `follower` are reported once the member has recovered its state.
    ///
    /// For the role `leader`, set the timers and monitors that the state needs, because a leader change discards them.
    func entered(_ role: MachineRole, effects: inout Effects)

    /// Lets the leader request effects once a second.
    ///
    /// The calls begin when the leader has committed the first entry of its term. The method must not be `mutating`; to
    /// change the state, append a command. The default implementation does nothing.
    func tick(at time: LeaderTime, effects: inout Effects)

    /// Called on a member whose state was replaced by a snapshot of another member, on the new state. Not called after
    /// a restart. Does nothing by default.
    ///
    /// Since the member follows a leader, only effects that concern every member are carried out.
    ///
    /// - Parameters:
    ///   - index: the last index in the snapshot.
    ///   - old: the state before.
    func snapshotInstalled(at index: LogIndex, replacing old: Self, effects: inout Effects)

    /// Makes the `Aux` value of a member. Called together with `init(configuration:)`. A member keeps its value when
    /// its state is replaced by a snapshot.
    static func makeAux(configuration: MachineConfiguration) -> Aux

    /// Handles an event for a member's `Aux` value. Called on every member, whatever its role, and not through the log.
    /// Must not be needed for the state. Does nothing by default.
    ///
    /// - Returns: the reply to `AuxEvent.call`; `nil` if there is none. That is an error for the caller, unless the reply
    ///   comes by `Effects.reply(fromLog:_:)`.
    func handle(
        _ event: AuxEvent<AuxCommand>, aux: inout Aux, at context: AuxContext, effects: inout Effects
    ) -> AuxReply?

    /// Applies a command from its encoded bytes. Implement it for the most frequent commands if reading a `Command`
    /// would be too slow: this way needs no allocation. Called on every member before `readCommand` and `apply`.
    ///
    /// It must do exactly what those two do.
    ///
    /// - Returns: the reply; `nil`, which is the default, to leave the command to `readCommand` and `apply`. The state
    ///   must not have changed then.
    mutating func applyEncoded(
        _ command: UnsafeRawBufferPointer, at context: ApplyContext, effects: inout Effects
    ) -> Reply?

    /// Answers a query from the current state. Called only by the default `lookUp`, on the member that was asked.
    ///
    /// To throw from it, conform to `MachineWithThrowingQueries`.
    func answer(_ query: Query, at context: QueryContext) -> Answer

    /// Answers a query, or names the commands in the log that the answer needs. Called on the member that was asked. By
    /// default, returns what `answer` returns.
    ///
    /// Implement it for a machine that leaves large values in the log and keeps only their indexes. Its snapshots must
    /// list these as live indexes, so that compaction keeps the entries.
    func lookUp(_ query: Query, at context: QueryContext) -> QueryOutcome<Answer>

    /// The values that describe the state in overviews and metrics; empty by default.
    var overview: [NamedValue] { get }

    /// The approximate size in bytes of a snapshot and the log entries that the snapshot needs; `nil` by default.
    ///
    /// A member reads the estimate once a minute, and reclaims disk space if its files are more than twice as large. Without
    /// an estimate, the member measures the state by taking snapshots, less often for larger states. Implement this property
    /// if the state can become large and then shrink. The property must return quickly.
    var estimatedLiveBytes: Int? { get }

    /// The approximate memory use of the state in bytes, or `nil` (the default) to use the size of the last snapshot.
    ///
    /// A node with a memory limit reads the estimate after each batch of commands, so the property must take constant time.
    var estimatedMemoryBytes: Int? { get }

    /// Whether a command can make the state larger. `false` by default.
    ///
    /// Called on the leader while a node is short of memory or disk. The leader refuses such commands with `noRoom`, and takes
    /// all others. The state may lack the latest commands. The function must not trap.
    func mayGrow(_ command: Command) -> Bool

    /// Freezes the state for a snapshot. Called on every member, each time that it has applied enough since its last
    /// snapshot, and when an operator asks for one.
    ///
    /// The call must take no longer for a large state than for a small one: copy the value, and encode the copy piece
    /// by piece as the pieces are requested. Equal states must give equal pieces.
    ///
    /// - Returns: `nil`, which is the default, if the machine has no snapshots. Its log then grows for ever: every
    ///   restart applies all of it again, and every new member receives all of it.
    func snapshot() -> StateSnapshot?

    /// Restores the next piece of a snapshot. Called once for each piece, in order, on a new machine; on a member that
    /// restarts, or that receives a snapshot of another one. By default, refuses every piece.
    ///
    /// Pieces come from a disk or from another node, so check every length before you use it.
    ///
    /// - Throws: `WireError` if the piece is malformed or out of order. The machine is then discarded.
    mutating func restore(_ piece: ByteBuffer) throws(WireError)

    /// Called after the last piece of a snapshot. The machine then applies the commands that follow. Does nothing by
    /// default.
    ///
    /// - Throws: `WireError` if pieces are missing. The machine is then discarded.
    mutating func finishRestore() throws(WireError)

    /// Applies a run of committed entries, see `HostedMachine.apply`. Do not implement it.
    ///
    /// It is a requirement so that the compiler specializes the loop for each machine, which makes it four times as
    /// fast.
    mutating func applyRun(
        _ entries: ByteBuffer, version: inout MachineVersion, sessions: inout SessionTable, replies: inout Replies?,
        effects: inout Effects
    ) throws(MachineFailure) -> (index: LogIndex, term: Term)

    /// Answers an encoded query, see `HostedMachine.answer`. Do not implement it; it is a requirement for the same
    /// reason as `applyRun`.
    func answerQuery(
        _ query: ByteBuffer, at context: QueryContext, into buffer: inout ByteBuffer
    ) throws(WireError) -> PendingRead?

    /// An error message for each declaration that is ignored because it does not match its requirement. Do not implement
    /// this property.
    var _ignoredDeclarations: [String] { get }
}
