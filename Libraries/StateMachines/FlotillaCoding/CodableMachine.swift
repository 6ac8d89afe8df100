import FlotillaMachine
import FlotillaWire
import HashTreeCollections
import NIOCore

/// A state machine whose commands and snapshots are encoded with `Codable`.
///
/// ```swift
/// struct Seats: CodableMachine {
///     enum Command: FlotillaCodable { case take(String, by: String) }
///     var taken: [String: String] = [:]
///     init(configuration: MachineConfiguration) {}
///     mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Bool {
///         guard case .take(let seat, let name) = command, taken[seat] == nil else { return false }
///         taken[seat] = name
///         return true
///     }
///     func answer(_ seat: String, at context: QueryContext) -> String? { taken[seat] }
/// }
/// ```
///
/// `apply` may return nothing. Its reply is then `NoReply`.
///
/// New code must be able to decode old logs and snapshots. A new non-optional top-level field gets its value from
/// `init(configuration:)` when an old snapshot is loaded. A new field of a nested type must be optional, and every new
/// optional field must start as `nil`. If existing commands change a new field, add a version, and leave the field unchanged
/// until that version is active. Keep the coding key of a renamed field, and never rename or remove any part of a command.
/// Test each change with `TestCluster.upgrade(to:)`. The encoded state can be at most 64 levels deep.
///
/// Swift ignores a declaration whose type differs from the protocol's, such as `static let versions = 0...1`, which is a
/// range of `Int`. A node refuses to create a cluster with such a declaration, and `TestCluster` throws.
public protocol CodableMachine: WholeSnapshotMachine, MachineWithDeadlines, FlotillaCodable
where Command: FlotillaCodable {
    /// Returns the first version of the state machine that supports a command.
    ///
    /// The default is the lowest of `versions`. While the cluster runs an earlier version, the leader rejects the command
    /// with the error `unsupported`.
    ///
    /// Members with old code refuse a command with a case or a field that they don't know. Members with new code must do the same
    /// until every member has the new code:
    ///
    /// ```swift
    /// static var versions: ClosedRange<MachineVersion> { 0...1 }
    /// static func introduced(_ command: Command) -> MachineVersion {
    ///     if case .release = command { 1 } else { 0 }
    /// }
    /// ```
    static func introduced(_ command: Command) -> MachineVersion

    // The remaining requirements detect mistyped declarations; see CodableMachine+IgnoredDeclarations.swift.
    // Do not implement or call them.

    associatedtype _Deadlines: _MistypedDeadlines = Never
    @_documentation(visibility: internal) @_disfavoredOverload
    var deadlines: _Deadlines { get throws }
    associatedtype _Versions: _MistypedVersions = Never
    @_documentation(visibility: internal) @_disfavoredOverload
    static var versions: _Versions { get throws }
    associatedtype _DroppedFields: _MistypedNames = Never
    @_documentation(visibility: internal) @_disfavoredOverload
    static var droppedFields: _DroppedFields { get throws }
    associatedtype _LiveBytes: _MistypedNumber = Never
    @_documentation(visibility: internal) @_disfavoredOverload
    var estimatedLiveBytes: _LiveBytes { get throws }
    associatedtype _MemoryBytes: _MistypedNumber = Never
    @_documentation(visibility: internal) @_disfavoredOverload
    var estimatedMemoryBytes: _MemoryBytes { get throws }
    associatedtype _Introduced: _MistypedNumber = Never
    @_documentation(visibility: internal) @_disfavoredOverload
    static func introduced(_ command: Command) throws -> _Introduced
}

extension CodableMachine {
    /// Always `true`, because the deterministic encoding gives equal states identical snapshots.
    public static var hasComparableSnapshots: Bool { true }

    /// The contents of a stored property `deadlines` that is optional or a `TreeDictionary`, or else an empty dictionary.
    public var deadlines: [String: LeaderTime] {
        guard let field = Mirror(reflecting: self).descendant("deadlines") else { return [:] }
        if let tree = field as? TreeDictionary<String, LeaderTime> {
            return Dictionary(uniqueKeysWithValues: tree.lazy.map { ($0.key, $0.value) })
        }
        return field as? [String: LeaderTime] ?? [:]
    }

    /// Returns the lowest of `versions`.
    public static func introduced(_ command: Command) -> MachineVersion { versions.lowerBound }

    /// Sets the timers in `deadlines` if the member has become the leader.
    ///
    /// A node sets these timers even if you replace this method. A state machine that contains another state machine can
    /// forward the call to set the inner state machine's timers.
    public func entered(_ role: MachineRole, effects: inout Effects) {
        guard role == .leader else { return }
        for (name, time) in deadlines.sorted(by: { $0.key < $1.key }) { effects.setTimer(name, at: time) }
    }

    /// Decodes a command.
    ///
    /// - Throws: `WireError` if the command has an unknown case or field, or was introduced after `version`.
    public static func readCommand(
        from reader: inout WireReader, at version: MachineVersion
    ) throws(WireError) -> Command {
        let command = try Command(strictlyFrom: &reader)
        guard reader.remaining == 0 else {
            throw WireError(.malformed, "\(reader.remaining) bytes behind the command")
        }
        let introduced = introduced(command)
        guard introduced <= version else {
            throw WireError(
                .version, "the command came with version \(introduced) of the machine, the cluster runs \(version)")
        }
        return command
    }
}
