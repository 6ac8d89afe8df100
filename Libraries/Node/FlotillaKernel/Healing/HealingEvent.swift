import FlotillaFleet
import FlotillaWire

/// An automatic action of the fleet, to be written to the node's log output. These events are separate from the public
/// `KernelEvent`, because new cases there would break exhaustive switches in applications.
package enum HealingEvent: Equatable, Sendable, CustomStringConvertible {
    case stepTaken(ClusterName, MemberReplacementPlanner.Step, reason: String)
    case leaderBalanced(ClusterName, to: NodeName)
    case leaderUnwilling(ClusterName, to: NodeName)
    case memberStarved(ServerID)
    case fleetAdopted(FleetID)
    case fleetClaimed(by: Hello.Node)
    case censusBegun(Ballot, reason: String)
    case censusFailed(Ballot, reason: String)
    case censusFinished(Ballot, names: Int)
    case ready
    case addressShared(NodeAddress, with: NodeName)

    /// Whether an operator must act.
    package var isWarning: Bool { if case .addressShared = self { true } else { false } }

    package var description: String {
        switch self {
        case .stepTaken(let name, .add(let node), let reason): "adding \(name)@\(node), because \(reason)"
        case .stepTaken(_, .move(let old, let node), let reason): "moving \(old.id) to \(node), because \(reason)"
        case .stepTaken(_, .remove(let old), let reason): "removing \(old.id), because \(reason)"
        case .stepTaken(_, .replace(let old, _), let reason): "replacing \(old.id), because \(reason)"
        case .leaderBalanced(let name, let node): "handing \(name) over to \(node), to spread the leaders"
        case .leaderUnwilling(let name, let node): "handing \(name) over to \(node), which is more willing to lead"
        case .memberStarved(let member):
            "\(member) lacks the memory or disk space to catch up, so its leader replaces it as soon as that is safe"
        case .fleetAdopted(let fleet): "this node belongs to fleet \(fleet)"
        case .fleetClaimed(let node):
            "node \(node.name) at \(node.address) has connected to this empty node, which therefore joins its fleet"
        case .censusBegun(let ballot, let reason): "census \(ballot.number) begins, because \(reason)"
        case .censusFailed(let ballot, let reason):
            "census \(ballot.number) has failed, and will be repeated: \(reason)"
        case .censusFinished(let ballot, let names):
            "census \(ballot.number) has finished; names in the catalogue: \(names)"
        case .ready: "this node has caught up in all clusters that count on it"
        case .addressShared(let address, let node):
            "node \(node) also advertises the address \(address), so clients cannot reach both nodes. Correct 'advertise'"
        }
    }
}
