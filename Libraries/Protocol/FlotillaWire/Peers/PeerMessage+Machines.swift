import NIOCore

extension PeerMessage {
    /// A state machine that is registered at a node.
    package struct Machine: Equatable, Sendable {
        /// The name under which the state machine is registered on the nodes.
        package var name: String
        /// The lowest version that the node can run.
        package var lowest: MachineVersion
        /// The highest version that the node can run.
        package var highest: MachineVersion

        package init(name: String, lowest: MachineVersion, highest: MachineVersion) {
            self.name = name
            self.lowest = lowest
            self.highest = highest
        }
    }

    static func machines(from reader: inout WireReader) throws(WireError) -> PeerMessage {
        let machines = try reader.list(limit: Limits.machinesPerFrame) { (reader) throws(WireError) -> Machine in
            try Machine(from: &reader)
        }
        guard reader.hasAddedFields() else { return .machines(machines) }
        return .machines(machines, approved: try reader.approvals(limit: Limits.machinesPerFrame))
    }
}

extension PeerMessage.Machine: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeTruncatedText(name)
        buffer.writeLittle(lowest.rawValue)
        buffer.writeLittle(highest.rawValue)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        let name = try reader.string()
        let (lowest, highest) = (MachineVersion(try reader.integer()), MachineVersion(try reader.integer()))
        guard lowest <= highest else {
            throw WireError(.malformed, "versions \(lowest) to \(highest) of machine \(name)")
        }
        self.init(name: name, lowest: lowest, highest: highest)
    }
}
