import FlotillaWire
import NIOCore

extension StateMachine {
    /// The name of the type, without its module.
    public static var registryName: String { String(describing: Self.self) }
    /// Version 0 only.
    public static var versions: ClosedRange<MachineVersion> { 0...0 }
    /// `false`.
    public static var hasComparableSnapshots: Bool { false }
    /// None.
    public static var droppedFields: Set<String> { [] }
    /// None. Only a `CodableMachine` can detect ignored declarations.
    public var _ignoredDeclarations: [String] { [] }
    /// No values.
    public var overview: [NamedValue] { [] }
    /// `nil`: the size is unknown.
    public var estimatedLiveBytes: Int? { nil }

    /// `nil`: the node uses the size of the last snapshot.
    public var estimatedMemoryBytes: Int? { nil }

    /// `false`: no command is rejected when memory or disk space is low.
    public func mayGrow(_ command: Command) -> Bool { false }
    /// Reads whatever `Command` can read.
    @inlinable
    public static func readCommand(
        from reader: inout WireReader, at version: MachineVersion
    ) throws(WireError) -> Command { try Command(from: &reader) }
    /// Leaves every command to `readCommand`.
    @inlinable
    public static func recognizesEncoded(_ command: UnsafeRawBufferPointer) -> Bool { false }
    /// Leaves every command to `readCommand` and `apply`.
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
    /// Returns what `answer` returns.
    @inlinable
    public func lookUp(_ query: Query, at context: QueryContext) -> QueryOutcome<Answer> {
        .answer(answer(query, at: context))
    }
    /// Returns `nil`: the machine has no snapshots.
    public func snapshot() -> StateSnapshot? { nil }
    /// Throws: the machine has no snapshots.
    public mutating func restore(_ piece: ByteBuffer) throws(WireError) {
        throw WireError(.malformed, "the machine knows no snapshots")
    }
    /// Does nothing.
    public mutating func finishRestore() throws(WireError) {}
}

extension StateMachine where Aux == Nothing {
    /// The only value of `Nothing`.
    public static func makeAux(configuration: MachineConfiguration) -> Nothing { Nothing() }
}
