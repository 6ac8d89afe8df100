import FlotillaConsensus
import FlotillaWire

/// The kernel's state of another node. The engine stores this object with the peer, and cannot read it.
final class FleetPeer {
    /// The reason why a node of another fleet was refused at this peer's address, or `nil` if that has not happened
    /// since the peer last connected.
    var refusalOfStranger: String?
    var isStranger: Bool { refusalOfStranger != nil }
    /// The names that this node and the peer are known or suspected to use for different clusters. All are only
    /// suspected while the peer is down.
    var duplicateNames: [ClusterName: DuplicateName] = [:]
    /// The earliest time at which the peer may be asked about `duplicateNames` again.
    var nextDuplicateNameCheck = Instant(nanoseconds: 0)
    /// The time at which the peer is asked about all of this node's cluster names, or `nil` if that is not planned.
    var nameSurveyAt: Instant?
    /// The names of the peer's state machines, each with the range of versions that the peer supports.
    var machines: [String: ClosedRange<MachineVersion>] = [:]
    /// The progress of informing the peer about the deleted clusters that this node has recorded.
    var deletions = DeletionProgress()
    /// The nodes that this peer reports as having restarted with an empty data directory.
    var emptyNodes: [NodeName] = []
    /// The start of the waiting time before this peer's members are rebuilt. Set when another node is up under the
    /// peer's name with an empty data directory, and reset to `nil` when this peer comes up again.
    var missedSince: Instant?
}

extension Peer {
    var fleet: FleetPeer { attachment.value { FleetPeer() } }

    /// The address that is reported to clients. If a node of another fleet is using the address, the port is replaced
    /// with 0, so that clients cannot connect to that node by mistake.
    var addressForClients: NodeAddress {
        fleet.isStranger && !isUp ? NodeAddress(host: address.host, port: 0) : address
    }
}
