import NIOCore

/// The highest version of a state machine that clusters may run when upgrades require an operator's approval
/// (`machine-upgrade: manual`).
@_documentation(visibility: internal)
public struct Approval: Equatable, Sendable {
    /// The name under which the state machine is registered on the nodes.
    public var machine: String
    /// The highest version that clusters may run.
    public var version: MachineVersion
    /// Whether the approval is assumed rather than given by an operator.
    ///
    /// A new node assumes that the versions in its own code are approved, until another node reports the actual
    /// approvals.
    public var isAssumed: Bool

    /// Creates an approval of the versions of `machine` up to and including `version`.
    public init(machine: String, version: MachineVersion, isAssumed: Bool = false) {
        self.machine = machine
        self.version = version
        self.isAssumed = isAssumed
    }
}

extension Approval: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeTruncatedText(machine)
        buffer.writeLittle(version.rawValue)
        buffer.writeBool(isAssumed)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(
            machine: try reader.string(), version: MachineVersion(try reader.integer()), isAssumed: try reader.bool())
    }
}

extension WireReader {
    mutating func approvals(limit: Int) throws(WireError) -> [Approval] {
        try list(limit: limit) { (reader) throws(WireError) -> Approval in try Approval(from: &reader) }
    }
}
