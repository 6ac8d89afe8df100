import FlotillaWire

/// The input and the output of the planner.
extension MemberReplacementPlanner {
    /// The planner's view of a node that is running on one particular data directory.
    ///
    /// The value contains no measurements such as free space, because every change of the value makes all leaders plan
    /// again.
    package struct Node: Equatable, Sendable {
        package var name: NodeName
        package var zone: String
        package var health: DeadNodeDetector.Health
        package var willingness = Willingness.willing
        /// Whether the node is eligible for a new member, ignoring requirements for capacity and for a particular state
        /// machine.
        package var takesMembers = true
        /// Whether an operator is removing the node from the fleet.
        package var isRetired = false
        /// Whether this data directory has been replaced by another data directory with the same node name.
        package var isReplaced = false
        /// Whether this node has connected to the node at its advertised address. An incoming connection does not prove
        /// that other members can connect to the node.
        package var isReached = false

        package init(name: NodeName, zone: String, health: DeadNodeDetector.Health) {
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
        /// Whether the leader's node has `auto-heal` on.
        package var healsAutomatically = true
        /// The members that the leader cannot reach.
        package var absent: Set<ServerUID> = []
        /// The members whose running nodes report that the member's data is lost.
        package var lost: Set<ServerUID> = []
        /// The running members that have asked to be replaced, because they are corrupted or can't catch up.
        package var corrupted: Set<ServerUID> = []
        /// Whether a new member is catching up in order to become a voter.
        package var isCatchingUp = false
        /// The members that have recently reported that they cannot become leader.
        package var declining: Set<ServerUID> = []
        /// What the members can do, and what a new member could do on other nodes. A member without an entry is
        /// considered fit unless it is `absent`.
        package var fitness: [NodeName: MemberFitness] = [:]
        /// New members that their nodes have rejected, or whose copies have stopped making progress, with the reasons.
        package var stalled: [ServerUID: String] = [:]
        /// Whether each node is eligible to host a new member of the cluster. A node without an entry is considered
        /// eligible.
        package var verdicts: [NodeID: Eligibility.Verdict] = [:]
        /// The nodes that may receive a member that has to move, but are too full for a move that is only an
        /// improvement.
        package var crowded: [NodeID: Eligibility.Obstacle] = [:]
        /// The nodes to which a copy of the cluster has recently failed, with the reasons.
        package var avoided: [NodeID: String] = [:]

        package init(name: ClusterName, configuration: ClusterConfiguration, leader: ServerUID) {
            self.name = name
            self.configuration = configuration
            self.leader = leader
        }

        func fitness(on node: NodeName) -> MemberFitness {
            var member = fitness[node] ?? MemberFitness()
            member.isReached = !configuration.members.contains { $0.id.node == node && absent.contains($0.uid) }
            return member
        }

        /// Returns why a change of the voters must not be made: the cluster can store and apply new data now, but could
        /// not do so afterwards. Returns `nil` if the change does no such harm.
        ///
        /// - Parameters:
        ///   - old: The member to remove.
        ///   - node: The node of a member that becomes a voter, or that takes over the role of `old`.
        package func harm(removing old: Member? = nil, adding node: NodeName? = nil) -> String? {
            guard old?.isVoter != false else { return nil }
            // Members that await promotion are about to vote if the cluster is growing.
            let joining = old == nil ? configuration.members.filter(\.isPromotable).map(\.id.node) : []
            let added = joining + (node.map { [$0] } ?? [])
            let kept = (old.map { configuration.removing($0.uid) } ?? configuration).seatList()
            let seats = kept.filter { !added.contains($0.node) } + added.map { ReportedMembership.Seat(node: $0) }
            let before = ClusterFitness(configuration.seatList()) { fitness(on: $0.node) }
            let after = ClusterFitness(seats) { fitness(on: $0.node) }
            // Raft's own rules promote a new member only when it is reachable and has caught up.
            if let lost = after.loss(since: before, of: old == nil ? [.grow] : [.vote, .store, .apply, .grow]) {
                let unable = after.nodes { !$0.can(lost) }.map { "\(ServerID(cluster: name, node: $0)) \(lost.lack)" }
                return "\(name) would lose its working majority: \(unable.listed)"
            }
            // A repair may use a node's last memory, because redundancy matters more than growth.
            guard old.map({ fitness(on: $0.id.node).isReached }) != false, before.nodesWithoutMemory.isEmpty,
                let full = after.nodesWithoutMemory.first
            else { return nil }
            return "\(name) would reject new data: node \(full) has too little memory (memory-max-bytes)"
        }
    }

    package enum Step: Equatable, Sendable {
        /// Adds a learner on this node, to be promoted to a voter when it has caught up.
        case add(NodeName)
        case move(Member, to: NodeName)
        case remove(Member)
        /// Replaces a member whose data is unusable with an empty member on the node of the same name, which runs on
        /// the given data directory.
        case replace(Member, on: NodeID)

        package var isRepair: Bool { if case .replace = self { true } else { false } }
        package var copiesData: Bool { if case .remove = self { false } else { true } }
    }

    package enum Decision: Equatable, Sendable {
        case take(Step, reason: String)
        case wait(reason: String)
        /// A step is needed, but no node accepts the new member yet. This can change without any change to the
        /// planner's nodes or to the cluster, for example when capacity becomes free.
        case blocked(reason: String)
        /// The cluster's membership needs no change.
        case rest

        package var step: Step? { if case .take(let step, _) = self { step } else { nil } }
        var isBlocked: Bool { if case .blocked = self { true } else { false } }
    }
}
