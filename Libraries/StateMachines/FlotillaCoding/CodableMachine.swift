import FlotillaMachine
import FlotillaWire
import HashTreeCollections
import NIOCore

/// A state machine that needs no codecs. Its commands and its state are encoded as `Codable` says, and it has snapshots of any
/// size.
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
/// New code must be able to read old logs and snapshots. So never rename a field or a case, never remove any of a command, and
/// make fields optional that you add later. They must start as `nil`.
public protocol CodableMachine: WholeSnapshotMachine, MachineWithDeadlines, FlotillaCodable
where Command: FlotillaCodable {
    /// The first version of the machine that has this command; the lowest of `versions` by default. While the cluster runs an
    /// earlier one, the command is refused as `unsupported`.
    ///
    /// Members with old code refuse a command with a case or a field that they don't know. Members with new code must do the same
    /// until all have it:
    ///
    /// ```swift
    /// static var versions: ClosedRange<MachineVersion> { 0...1 }
    /// static func introduced(_ command: Command) -> MachineVersion {
    ///     if case .release = command { 1 } else { 0 }
    /// }
    /// ```
    static func introduced(_ command: Command) -> MachineVersion
}

extension CodableMachine {
    /// `true`, since the encoding is deterministic.
    public static var hasComparableSnapshots: Bool { true }

    /// None, unless the machine has a field `deadlines` that is optional or a `TreeDictionary`. The compiler does not take these for
    /// the requirement.
    public var deadlines: [String: LeaderTime] {
        guard let field = Mirror(reflecting: self).descendant("deadlines") else { return [:] }
        if let tree = field as? TreeDictionary<String, LeaderTime> {
            return Dictionary(uniqueKeysWithValues: tree.lazy.map { ($0.key, $0.value) })
        }
        return field as? [String: LeaderTime] ?? [:]
    }

    public static func introduced(_ command: Command) -> MachineVersion { versions.lowerBound }

    /// Sets the timers of `deadlines` if the server leads now. A node does that anyway; a machine that contains this one can
    /// pass the call on.
    public func entered(_ role: MachineRole, effects: inout Effects) {
        guard role == .leader else { return }
        for (name, time) in deadlines.sorted(by: { $0.key < $1.key }) { effects.setTimer(name, at: time) }
    }

    /// Reads a command. Refuses it if the type does not know all of it, or the cluster runs a version without it.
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
