/// Decides the next step by which a cluster heals. It is a pure function of the cluster and of the fleet's nodes.
///
/// Each finished step lowers the first of these that it changes: the number of dead members, the distance from the wanted
/// size, the crowding of zones, the rank of the leader. Load is no input. So the steps come to an end.
package struct Planner: Equatable, Sendable {
    /// One disk of the fleet.
    package struct Node: Equatable, Sendable {
        package enum Health: Comparable, Sendable {
            /// A majority of the nodes has not heard of it for long.
            case dead
            case down
            case up
            /// It has been up for a while, with room and a disk that is fast enough.
            case stable
        }

        package var name: NodeName
        package var zone: String
        package var health: Health
        package var willingness = Willingness.willing
        /// Whether it may get members while it is up.
        package var takesMembers = true
        /// Whether an operator takes it out of the fleet.
        package var isRetired = false

        package init(name: NodeName, zone: String, health: Health) {
            self.name = name
            self.zone = zone
            self.health = health
        }
    }

    /// A cluster as its leader sees it.
    package struct Cluster: Sendable {
        package var name: ClusterName
        package var configuration: ClusterConfiguration
        package var leader: ServerUID
        /// The members that the leader does not reach.
        package var absent: Set<ServerUID> = []
        /// New members that have made no progress for long.
        package var stalled: Set<ServerUID> = []
        /// Nodes that lack the cluster's machine or have refused a member of it.
        package var unfit: Set<NodeName> = []

        package init(name: ClusterName, configuration: ClusterConfiguration, leader: ServerUID) {
            self.name = name
            self.configuration = configuration
            self.leader = leader
        }
    }

    package enum Step: Equatable, Sendable {
        /// Adds a learner that is to vote.
        case add(NodeName)
        case move(Member, to: NodeName)
        case remove(Member)
    }

    package enum Decision: Equatable, Sendable {
        case take(Step, reason: String)
        case wait(reason: String)
        /// The members are as they should be.
        case rest
    }

    private let nodes: [NodeID: Node]

    package init(_ nodes: [NodeID: Node] = [:]) { self.nodes = nodes }

    package subscript(node: NodeID) -> Node? { nodes[node] }

    // MARK: Members

    package func decide(for cluster: Cluster) -> Decision {
        let configuration = cluster.configuration
        let removable = configuration.members.filter { configuration.isManaged || $0.uid == configuration.move?.new }
        if let member = removable.first(where: { cluster.stalled.contains($0.uid) }) {
            return .take(.remove(member), reason: "it makes no progress")
        }
        if let old = configuration.move.flatMap({ configuration.member($0.old) }) {
            return .wait(reason: "\(old.id) is being moved")
        }
        guard configuration.isManaged else {
            let isShort = configuration.intendedVoters < configuration.wantedVoters
            return isShort ? .wait(reason: "it is pinned (flotilla cluster resize)") : waitForLearners(of: cluster)
        }
        let decisions = [evacuate(cluster), resize(cluster), waitForLearners(of: cluster)].filter { $0 != .rest }
        return decisions.first { if case .take = $0 { true } else { false } } ?? decisions.first ?? spread(cluster)
    }

    /// Whether a member must leave its node. Operators move the members of a retired node, but they can't see the catalogue.
    private func mustLeave(_ member: Member, of cluster: Cluster) -> Bool {
        nodes[member.nodeID]?.health == .dead || isRetired(member, of: cluster)
    }

    private func isRetired(_ member: Member, of cluster: Cluster) -> Bool {
        cluster.name.isCatalogue && nodes[member.nodeID]?.isRetired == true
    }

    private func evacuate(_ cluster: Cluster) -> Decision {
        var decision = Decision.rest
        for member in cluster.configuration.members where mustLeave(member, of: cluster) {
            let isRetired = isRetired(member, of: cluster)
            let reason = "node \(member.id.node) is \(isRetired ? "retired" : "dead")"
            if let (target, gain) = target(for: member, of: cluster, isRetired ? .up : .stable), gain >= 0 || isRetired
            {
                return .take(.move(member, to: target), reason: reason)
            }
            // A step that the leader refuses would keep `resize` from removing the absent voters first.
            let others = cluster.configuration.removing(member.uid).voters
            if isRetired, 2 * others.count(where: { !cluster.absent.contains($0.uid) }) > others.count {
                return .take(.remove(member), reason: reason)
            }
            decision = .wait(reason: "\(reason), and no stable node can take its member without crowding a zone")
        }
        return decision
    }

    private func resize(_ cluster: Cluster) -> Decision {
        let wanted = cluster.configuration.wantedVoters
        let voters = cluster.configuration.members.filter { $0.role != .nonVoter && !isRetired($0, of: cluster) }
        guard voters.count != wanted else { return .rest }
        let reason = "its wanted size is \(wanted)"
        var placement = placement(for: cluster, .up)
        let places = voters.map(\.id.node)
        guard voters.count > wanted else {
            let target = placement.place(cluster.name, besides: places)
            return target.map { .take(.add($0), reason: reason) } ?? .wait(reason: "no other node can take a member")
        }
        func dispensability(_ member: Member) -> (Int, Int, Int, UInt64) {
            (
                cluster.absent.contains(member.uid) ? 1 : 0, member.isVoter ? 0 : 1,
                placement.neighbours(of: member.id.node, among: places),
                Placement.rank(of: member.id.node, for: cluster.name)
            )
        }
        return voters.max { dispensability($0) < dispensability($1) }.map { .take(.remove($0), reason: reason) }
            ?? .rest
    }

    private func waitForLearners(of cluster: Cluster) -> Decision {
        guard let learner = cluster.configuration.members.first(where: \.isPromotable) else { return .rest }
        return .wait(reason: "\(learner.id) is \(cluster.absent.contains(learner.uid) ? "unreachable" : "catching up")")
    }

    /// A cluster that misses a member is left alone: a move would make it depend on one more node.
    private func spread(_ cluster: Cluster) -> Decision {
        guard cluster.absent.isEmpty, nodes.values.contains(where: { !$0.zone.isEmpty }) else { return .rest }
        let members = cluster.configuration.members
        for member in members.filter({ $0.uid != cluster.leader }) + members.filter({ $0.uid == cluster.leader }) {
            guard let (target, gain) = target(for: member, of: cluster, .stable), gain > 0 else { continue }
            return .take(.move(member, to: target), reason: "it shares its zone with another member")
        }
        return .rest
    }

    /// The best other node for a member, and how many fewer members share the zone there.
    private func target(for member: Member, of cluster: Cluster, _ health: Node.Health) -> (NodeName, gain: Int)? {
        var placement = placement(for: cluster, health)
        let others = cluster.configuration.companions(of: member)
        guard let target = placement.place(cluster.name, besides: others) else { return nil }
        return (target, placement.gain(from: member.id.node, to: target, among: others))
    }

    /// Chooses among the nodes that have no member of a cluster and are at least so healthy.
    private func placement(for cluster: Cluster, _ health: Node.Health) -> Placement {
        let members = cluster.configuration.members
        let taken = cluster.unfit.union(members.map(\.id.node))
        let free = nodes.values.filter { $0.takesMembers && $0.health >= health && !taken.contains($0.name) }
        let zones = (free + members.compactMap { nodes[$0.nodeID] }).map { ($0.name, $0.zone) }
        return Placement(on: free.map(\.name), zones: Dictionary(zones, uniquingKeysWith: min))
    }

    // MARK: Leaders

    /// The voter that should lead in place of the leader; `nil` if that is the best one.
    package func successor(in cluster: Cluster) -> Member? {
        func rank(_ member: Member) -> (Willingness, UInt64) {
            (nodes[member.nodeID]?.willingness ?? .willing, Placement.rank(of: member.id.node, for: cluster.name))
        }
        let able = cluster.configuration.voters.filter { member in
            member.uid == cluster.leader
                || nodes[member.nodeID]?.health == .stable && rank(member).0 != .drained
                    && !cluster.absent.contains(member.uid)
        }
        return able.min { rank($0) < rank($1) }.flatMap { $0.uid == cluster.leader ? nil : $0 }
    }

    // MARK: The catalogue

    /// How many voters the catalogue should have: five, unless three survive the loss of any zone and five would not.
    package var catalogueSize: Int {
        let zones = Dictionary(grouping: nodes.values.filter(\.takesMembers), by: \.zone).values.map(\.count)
        let usable = zones.reduce(0) { $0 + (zones.count >= 3 ? min($1, 2) : $1) }
        return usable >= 5 ? 5 : usable >= 2 ? 3 : 1
    }
}

extension ClusterConfiguration {
    /// The nodes of the members with which one should share no zone. Voters and non-voters are spread separately.
    package func companions(of member: Member) -> [NodeName] {
        members.filter { $0.uid != member.uid && ($0.role == .nonVoter) == (member.role == .nonVoter) }.map(\.id.node)
    }
}
