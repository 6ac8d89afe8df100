import FlotillaWire
import NIOCore

/// A replicated state machine: a value that changes only through commands, and is the same on every member of its
/// cluster.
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
/// **Determinism.** `apply` and `handle(_:at:effects:)` must behave identically on every member. They must not use a
/// clock (use `context.time`) or random numbers. The iteration order of a `Dictionary` or a `Set` must not affect the
/// state, a reply or an effect.
///
/// **Snapshots.** The Raft log can be compacted only up to a snapshot. If the state is small, conform to `WireCodable`,
/// as above. If the state is large, implement `snapshot()` and `restore(_:)`.
///
/// **Threads.** Snapshots are written and restored on background threads. All other methods run on the node's event
/// loop, or on a thread for which the event loop waits. A slow method delays every cluster on the node, so these
/// methods must be fast and must never block. With the node's setting `machineThreads`, commands and queries run on
/// worker threads instead, concurrently with those of other clusters.
public protocol StateMachine: Sendable {
    /// A request that changes the state.
    associatedtype Command: WireCodable
    // If `Reply` cannot be inferred, the compiler's error quotes the last two lines of the doc comment below, so keep
    // the advice in those lines.
    /// The result of a command, which is returned to the client.
    ///
    /// The type must conform to `FlotillaCodable` or `WireCodable`.
    /// Instead of `Result<Void, E>`, use `Result<Nothing, E>` and return `.success(Nothing())`.
    associatedtype Reply: WireCodable
    /// A request that reads the state.
    associatedtype Query: WireCodable
    /// The result of a query, which is returned to the client.
    associatedtype Answer: WireCodable
    /// A value that the state machine sends to a client session with `Effects.send`.
    associatedtype Message: WireCodable = Nothing
    /// Local state that each member keeps in addition to the replicated state, such as statistics or a cache. The value
    /// is not replicated, and does not survive a restart.
    associatedtype Aux: Sendable = Nothing
    /// A command to a member's `Aux` value.
    associatedtype AuxCommand: WireCodable = Nothing
    /// The reply of a member's `Aux` value.
    associatedtype AuxReply: WireCodable = Nothing

    /// The name under which the state machine is registered, unless the registration specifies another name. The
    /// default is the name of the type.
    ///
    /// Every cluster stores this name. If you rename the type, set this property to the old name.
    static var registryName: String { get }

    /// The state machine versions that this code can run. The default is version 0 only.
    ///
    /// A cluster runs the highest version that all of its members support. Apply each command with the logic of
    /// `ApplyContext.machineVersion`. Keep supporting a version for as long as any member's log or newest snapshot
    /// dates from that version.
    ///
    /// Write the type explicitly. `static let versions = 0...1` is a range of `Int`, and does not implement this
    /// property.
    static var versions: ClosedRange<MachineVersion> { get }

    /// Whether equal states give equal snapshots. `true` for a `CodableMachine`, and otherwise `false` by default.
    ///
    /// If `true`, members compare their states periodically. The bytes therefore must not depend on the order of a
    /// `Dictionary` or a `Set`, nor on the way in which the state was reached; a restored state must give the bytes
    /// that it was restored from.
    static var hasComparableSnapshots: Bool { get }

    /// The names of `Codable` fields that earlier code had anywhere in the state, and that are removed on purpose.
    ///
    /// A member halts if a snapshot has any other unknown field and the code has a new field, because that indicates a
    /// rename. Without a new field, as after a rollback, the node discards the unknown field but keeps a copy of the snapshot.
    static var droppedFields: Set<String> { get }

    /// The names of properties anywhere in the state that snapshots omit on purpose, because they can be computed again.
    ///
    /// If the value of any other property does not survive a snapshot, the snapshot fails, and `TestCluster` throws.
    static var cachedFields: Set<String> { get }

    /// Creates the initial state. Called whenever a member starts, and before a snapshot is restored.
    ///
    /// - Throws: An error if the configuration is invalid. The cluster is then not created.
    init(configuration: MachineConfiguration) throws

    /// Decodes a command. Called on the leader before it appends the command, and on every member before `apply`. The
    /// default implementation calls `Command.init(from:)`.
    ///
    /// New code must reject a new command while the cluster runs a version without that command. Members with older
    /// code cannot decode the command, and all members must reach the same result.
    ///
    /// - Parameter version: The state machine version that the cluster runs.
    /// - Throws: `WireError` if the command is invalid in that version. The leader then rejects the command. A member
    ///   halts if it cannot decode a command that a leader has accepted.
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

    /// Applies a command that needs no reply. Implement this method instead of the `apply` that returns a reply.
    /// `Reply` is then `NoReply`.
    @_disfavoredOverload
    mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) throws

    /// Handles a version change or an event that the state machine has requested, such as a timeout. Like `apply`, this
    /// method is called on every member in log order, and must be deterministic. Does nothing by default.
    ///
    /// - Throws: An error only if the state machine cannot continue. The member then halts.
    mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) throws

    /// Advances counters whose values must never repeat, such as order numbers, to at least `floor`. Does nothing by
    /// default.
    ///
    /// Called on every member in log order, after a recovery from quorum loss (`server shrink`) or a restore from a
    /// backup. Both operations can lose commands, so the cluster may already have issued numbers that this state does
    /// not reflect.
    ///
    /// - Parameter floor: The time in microseconds since 1970, which exceeds any counter that grows by less than a
    ///   million per second.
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

    /// Notifies the new state that it was installed from another member's snapshot. Not called when a member loads its
    /// own snapshot after a restart. Does nothing by default.
    ///
    /// The member is a follower, so it executes only the kinds of effects that every member executes.
    ///
    /// - Parameters:
    ///   - index: The last log index that the snapshot includes.
    ///   - old: The state that the snapshot has replaced.
    func snapshotInstalled(at index: LogIndex, replacing old: Self, effects: inout Effects)

    /// Creates a member's `Aux` value. Called together with `init(configuration:)`. A member keeps its `Aux` value when
    /// a snapshot replaces its state.
    static func makeAux(configuration: MachineConfiguration) -> Aux

    /// Handles an event for a member's `Aux` value. Called on every member in any role, outside the Raft log, so the
    /// replicated state must not depend on this method. Does nothing by default.
    ///
    /// - Returns: The reply to an `AuxEvent.call`, or `nil`. If a call has no reply, the client receives an error,
    ///   unless the method has used `Effects.reply(fromLog:_:)`.
    func handle(
        _ event: AuxEvent<AuxCommand>, aux: inout Aux, at context: AuxContext, effects: inout Effects
    ) -> AuxReply?

    /// Applies a command directly from its encoded bytes, which avoids allocations. Called on every member before
    /// `readCommand` and `apply`. Implement this optimisation for the most frequent commands if decoding a `Command` is
    /// too slow.
    ///
    /// The result must be exactly the same as that of `readCommand` followed by `apply`.
    ///
    /// - Returns: The reply, or `nil` (the default) to fall back to `readCommand` and `apply`. If the method returns
    ///   `nil`, it must not have changed the state.
    mutating func applyEncoded(
        _ command: UnsafeRawBufferPointer, at context: ApplyContext, effects: inout Effects
    ) -> Reply?

    /// Returns the result of a query from the current state. Called only by the default `lookUp`, on the member that
    /// received the query.
    ///
    /// To throw from this method, conform to `MachineWithThrowingQueries`.
    func answer(_ query: Query, at context: QueryContext) -> Answer

    /// Returns the result of a query, or the log indexes of the commands that are needed to compute the result. Called
    /// on the member that received the query. The default implementation calls `answer`.
    ///
    /// Implement this method if the state machine leaves large values in the log and stores only their indexes. Its
    /// snapshots must list those indexes as live indexes, so that compaction keeps the entries.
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

    /// Returns whether a command can make the state larger. The default is `false`.
    ///
    /// Called on the leader while a node is low on memory or disk space. The leader rejects such commands with
    /// `noRoom`, and accepts all other commands. The state may not include the latest commands yet. The method must not
    /// trap.
    func mayGrow(_ command: Command) -> Bool

    /// Captures the current state for a snapshot. Called on every member when it has applied enough entries since its
    /// last snapshot, and when an operator requests a snapshot.
    ///
    /// The call must take constant time: copy the value, and encode the copy one chunk at a time as the chunks are
    /// requested. Equal states must produce identical chunks.
    ///
    /// - Returns: `nil` (the default) if the state machine does not support snapshots. The log then grows without
    ///   limit, every restart replays the whole log, and every new member receives the whole log.
    func snapshot() -> StateSnapshot?

    /// Restores the next chunk of a snapshot. Called on a newly created state machine, once for each chunk in order,
    /// when a member restarts or receives a snapshot from another member. The default implementation always throws.
    ///
    /// Chunks come from a disk or from another node, so check every length before you use it.
    ///
    /// - Throws: `WireError` if the chunk is malformed or out of order. The state machine is then discarded.
    mutating func restore(_ piece: ByteBuffer) throws(WireError)

    /// Completes a restore. Called after the last chunk of a snapshot, before any later commands are applied. Does
    /// nothing by default.
    ///
    /// - Throws: `WireError` if chunks are missing. The state machine is then discarded.
    mutating func finishRestore() throws(WireError)

    /// Applies a batch of committed entries; see `HostedMachine.apply`. Do not implement this method.
    ///
    /// The method is a protocol requirement so that the compiler specialises the loop for each state machine, which
    /// makes the loop four times as fast.
    mutating func applyRun(
        _ entries: ByteBuffer, version: inout MachineVersion, sessions: inout SessionTable, replies: inout Replies?,
        effects: inout Effects
    ) throws(MachineFailure) -> (index: LogIndex, term: Term)

    /// Runs an encoded query; see `HostedMachine.answer`. Do not implement this method. Like `applyRun`, it is a
    /// protocol requirement only so that the compiler specialises it for each state machine.
    func answerQuery(
        _ query: ByteBuffer, at context: QueryContext, into buffer: inout ByteBuffer
    ) throws(WireError) -> PendingRead?

    /// An error message for each declaration that is ignored because it does not match its requirement. Do not implement
    /// this property.
    var _ignoredDeclarations: [String] { get }
}
