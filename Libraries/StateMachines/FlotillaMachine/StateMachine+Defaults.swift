import FlotillaWire
import NIOCore

extension StateMachine {
    /// The name of the type, without its module.
    public static var registryName: String { String(describing: Self.self) }
    /// By default, a state machine supports only version 0.
    public static var versions: ClosedRange<MachineVersion> { 0...0 }
    /// By default, `false`, so members do not compare their snapshots.
    public static var hasComparableSnapshots: Bool { false }
    /// By default, no fields are declared as removed.
    public static var droppedFields: Set<String> { [] }
    /// By default, no properties are declared as caches.
    public static var cachedFields: Set<String> { [] }
    /// Empty by default, because only a `CodableMachine` can detect ignored declarations.
    public var _ignoredDeclarations: [String] { [] }
    /// By default, the state machine contributes no values to overviews and metrics.
    public var overview: [NamedValue] { [] }
    /// By default, `nil`, which means that the size is unknown.
    public var estimatedLiveBytes: Int? { nil }

    /// By default, `nil`, so the node uses the size of the last snapshot as the estimate.
    public var estimatedMemoryBytes: Int? { nil }

    /// Returns `false` by default, so no command is rejected when memory or disk space is low.
    public func mayGrow(_ command: Command) -> Bool { false }
    /// Decodes the command with `Command.init(from:)`, regardless of `version`.
    @inlinable
    public static func readCommand(
        from reader: inout WireReader, at version: MachineVersion
    ) throws(WireError) -> Command { try Command(from: &reader) }
    /// Returns `false` by default, so the leader validates every command with `readCommand`.
    @inlinable
    public static func recognizesEncoded(_ command: UnsafeRawBufferPointer) -> Bool { false }
    /// Returns `nil` by default, so every command is decoded by `readCommand` and passed to `apply`.
    @inlinable
    public mutating func applyEncoded(
        _ command: UnsafeRawBufferPointer, at context: ApplyContext, effects: inout Effects
    ) -> Reply? { nil }
    /// Does nothing.
    @inlinable
    public mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) throws {}
    /// Does nothing.
    public mutating func raiseNumbers(to floor: UInt64, at context: ApplyContext) {}

    /// Does nothing.
    public func entered(_ role: MachineRole, effects: inout Effects) {}
    /// Does nothing.
    public func tick(at time: LeaderTime, effects: inout Effects) {}
    /// Does nothing.
    public func snapshotInstalled(at index: LogIndex, replacing old: Self, effects: inout Effects) {}
    /// Does nothing and returns `nil`.
    public func handle(
        _ event: AuxEvent<AuxCommand>, aux: inout Aux, at context: AuxContext, effects: inout Effects
    ) -> AuxReply? { nil }
    /// Returns the result of `answer(_:at:)`, without reading the log.
    @inlinable
    public func lookUp(_ query: Query, at context: QueryContext) -> QueryOutcome<Answer> {
        .answer(answer(query, at: context))
    }
    /// Returns `nil`, because a state machine does not support snapshots by default.
    public func snapshot() -> StateSnapshot? { nil }
    /// Always throws, because a state machine does not support snapshots by default.
    public mutating func restore(_ piece: ByteBuffer) throws(WireError) {
        throw WireError(.malformed, "the machine knows no snapshots")
    }
    /// Does nothing.
    public mutating func finishRestore() throws(WireError) {}
}

extension StateMachine where Aux == Nothing {
    /// Returns an empty `Aux` value, for state machines that declare no `Aux` type.
    public static func makeAux(configuration: MachineConfiguration) -> Nothing { Nothing() }
}
