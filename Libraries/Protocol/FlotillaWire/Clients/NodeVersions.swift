import NIOCore

/// The state machine versions that a node supports, and the versions that are approved.
@_documentation(visibility: internal)
public struct NodeVersions: Equatable, Sendable {
    /// The supported and approved versions of one state machine.
    public struct Machine: Equatable, Sendable {
        /// The name under which the state machine is registered on the nodes.
        public var name: String
        /// The lowest version that the node can run.
        public var lowest: MachineVersion
        /// The highest version that the node can run.
        public var highest: MachineVersion
        /// The highest version that clusters may run.
        public var approved: MachineVersion

        /// Creates a description of a state machine's versions.
        public init(name: String, lowest: MachineVersion, highest: MachineVersion, approved: MachineVersion) {
            self.name = name
            self.lowest = lowest
            self.highest = highest
            self.approved = approved
        }
    }

    /// The node's release.
    public var release: Release
    /// Whether leaders on this node upgrade a cluster only to versions that an operator has approved (`machine-upgrade:
    /// manual`).
    public var isManual: Bool
    /// The state machines, sorted by name.
    public var machines: [Machine]

    /// Creates a description of a node's versions.
    public init(release: Release, isManual: Bool, machines: [Machine]) {
        self.release = release
        self.isManual = isManual
        self.machines = machines
    }
}

extension NodeVersions: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        release.encode(into: &buffer)
        buffer.writeBool(isManual)
        buffer.writeList(machines) { buffer, machine in
            buffer.writeTruncatedText(machine.name)
            buffer.writeLittle(machine.lowest.rawValue)
            buffer.writeLittle(machine.highest.rawValue)
            buffer.writeLittle(machine.approved.rawValue)
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(
            release: try Release(from: &reader), isManual: try reader.bool(),
            machines: try reader.list(limit: Limits.machinesPerNode) { (reader) throws(WireError) -> Machine in
                Machine(
                    name: try reader.string(), lowest: MachineVersion(try reader.integer()),
                    highest: MachineVersion(try reader.integer()), approved: MachineVersion(try reader.integer()))
            })
    }
}
