import FlotillaWire

/// Decides whether a cluster is under-replicated, and which member to replace, add or remove next. The decision is a
/// pure function of the cluster and of the fleet's nodes.
///
/// Healing terminates, because each completed step decreases the following tuple in lexicographic order: the number of
/// dead members, the difference from the target size, the number of members that share a zone, and the placement rank
/// of the leader. Free capacity only influences the choice of a target node, and never causes a member to be moved.
package struct MemberReplacementPlanner: Equatable, Sendable {
    let nodes: [NodeID: Node]
    private let deaths: DeadNodeDetector.Deaths
    /// For each node name, the ID of the data directory on which that node is currently up.
    private let disksUp: [NodeName: NodeID]

    package init(_ nodes: [NodeID: Node] = [:], deaths: DeadNodeDetector.Deaths = DeadNodeDetector.Deaths()) {
        self.nodes = nodes
        self.deaths = deaths
        disksUp = Dictionary(nodes.filter { $1.health > .down }.map { ($1.name, $0) }, uniquingKeysWith: max)
    }

    // MARK: Shortage

    /// Returns the number of voters that have not permanently failed, if that number is below the cluster's target
    /// size. Returns `nil` if the cluster is not under-replicated or has no target size.
    package func votersIfShort(_ members: ClusterConfiguration) -> Int? {
        guard let wanted = members.intent?.voters else { return nil }
        let left = members.voters.filter { isLost($0, of: members) }.reduce(members) { $0.removing($1.uid) }.seats
        return left < wanted ? left : nil
    }

    /// Whether a member has permanently failed, because its node is dead or now runs on a replacement data directory.
    private func isLost(_ member: Member, of members: ClusterConfiguration) -> Bool {
        deaths.isDead(member.nodeID, for: members)
            || nodes[member.nodeID]?.isReplaced == true && otherDisk(of: member) != nil
    }

    func otherDisk(of member: Member) -> NodeID? {
        disksUp[member.id.node].flatMap { $0 == member.nodeID ? nil : $0 }
    }

    // MARK: Members

    package func decide(for cluster: Cluster) -> Decision {
        if let repair = repair(cluster) { return repair }
        let configuration = cluster.configuration
        if let move = configuration.move, let old = configuration.member(move.old),
            let new = configuration.member(move.new)
        {
            return cluster.stalled[new.uid].map { .take(.remove(new), reason: $0) }
                ?? .wait(reason: "\(old.id) is being moved")
        }
        for member in configuration.members {
            guard let reason = cluster.stalled[member.uid] else { continue }
            return configuration.isManaged ? .take(.remove(member), reason: reason) : .blocked(reason: reason)
        }
        let leaving = configuration.members.filter { isLost($0, of: configuration) || isRetired($0, of: cluster) }
        let evacuations = leaving.map { evacuate($0, of: cluster) }
        var decisions = evacuations.map(\.decision)
        let resizing = resize(cluster)
        switch resizing.step {
        // If the cluster is above its target size, remove the failed member instead of copying its data to a
        // replacement.
        case .remove(let member)? where isLost(member, of: configuration): return resizing
        // Do not add a voter while a failed member is still waiting for a node to host its replacement. The new voter
        // would occupy that node, and would enlarge the quorum without improving fault tolerance.
        case .add? where evacuations.contains(where: \.awaitsTarget): break
        default: decisions.append(resizing)
        }
        decisions = (decisions + [waitForLearners(of: cluster)]).filter { $0 != .rest }
        return decisions.first { $0.step != nil } ?? decisions.first(where: \.isBlocked) ?? decisions.first
            ?? spread(cluster)
    }

    /// Whether `member` is a member of the catalogue on a node that an operator is removing from the fleet. Only the
    /// catalogue is moved automatically, because operators move the other clusters but cannot see the catalogue.
    private func isRetired(_ member: Member, of cluster: Cluster) -> Bool {
        cluster.name.isCatalogue && nodes[member.nodeID]?.isRetired == true
    }

    private func evacuate(_ member: Member, of cluster: Cluster) -> (decision: Decision, awaitsTarget: Bool) {
        guard !isRetired(member, of: cluster) else { return (retire(member, of: cluster), false) }
        let node = member.id.node
        var reason = "node \(node) is dead"
        // If the node has returned with a new data directory, the member is rebuilt there instead of being moved,
        // unless the node rejects the member.
        if let disk = otherDisk(of: member) {
            guard nodes[member.nodeID]?.isReplaced == true else {
                return (.blocked(reason: Eligibility.Obstacle.candidate.reason(on: node)), false)
            }
            guard let obstacle = obstacle(toRepair: member, on: disk, of: cluster) else {
                return (.blocked(reason: "\(member.id) is about to be rebuilt"), false)
            }
            reason = obstacle.reason(on: node)
            if obstacle.isTransient, !deaths.isDead(member.nodeID, for: cluster.configuration) {
                return (.blocked(reason: reason), false)
            }
        }
        guard cluster.configuration.isManaged else {
            return (.wait(reason: "\(reason), and the cluster is pinned (flotilla member move)"), false)
        }
        let all = targets(for: member, of: cluster)
        let targets = all.gaining(0, over: member)
        if let target = targets.bestForRepair { return (.take(.move(member, to: target), reason: reason), false) }
        if let target = targets.best(.up) {
            return (.blocked(reason: "\(reason), and node \(target) has not been up for long enough"), true)
        }
        if let refusals = targets.refusals { return (.blocked(reason: "\(reason), and \(refusals)"), false) }
        let limit = all.best(.up) == nil ? "" : " without crowding a zone"
        return (.wait(reason: "\(reason), and no stable node can take its member\(limit)"), false)
    }

    /// Whether the new member of a repair may use the capacity that its node holds in reserve. The result is `false` if
    /// the node has a new data directory, and healing could instead move the member to a node that has enough
    /// unreserved capacity and spreads the cluster over zones equally well.
    package func mayUseReserve(toRepair member: Member, on disk: NodeID, of cluster: Cluster) -> Bool {
        disk == member.nodeID || !cluster.configuration.isManaged || !cluster.healsAutomatically
            || targets(for: member, of: cluster).gaining(0, over: member).best(.up, mayUseReserve: false) == nil
    }

    private func retire(_ member: Member, of cluster: Cluster) -> Decision {
        let reason = "node \(member.id.node) is retired"
        if let target = targets(for: member, of: cluster).best(.troubled) {
            return .take(.move(member, to: target), reason: reason)
        }
        // Remove the member only if a majority of the remaining voters is reachable. Otherwise the leader would reject
        // the removal, and proposing it would block the step from `resize` that removes the unreachable voters.
        let others = cluster.configuration.removing(member.uid).voters
        return 2 * others.count(where: { !cluster.absent.contains($0.uid) }) > others.count
            ? .take(.remove(member), reason: reason) : .blocked(reason: "\(reason), and no node can take its member")
    }

    private func resize(_ cluster: Cluster) -> Decision {
        let wanted = cluster.configuration.wantedVoters
        let voters = cluster.configuration.members.filter { $0.role != .nonVoter && !isRetired($0, of: cluster) }
        guard voters.count != wanted else { return .rest }
        guard cluster.configuration.isManaged else {
            return voters.count < wanted ? .wait(reason: "it is pinned (flotilla cluster resize)") : .rest
        }
        let reason = "its wanted size is \(wanted)"
        guard voters.count > wanted else {
            var cluster = cluster
            for (id, node) in nodes where cluster.verdicts[id] ?? .fits != .fits && cluster.avoided[id] == nil {
                cluster.avoided[id] = cluster.harm(adding: node.name)
            }
            let targets = PlacementTargets(for: cluster, apartFrom: voters.map(\.id.node), among: nodes)
            return targets.best(.troubled).map { .take(.add($0), reason: reason) } ?? targets.refusals.map(
                Decision.blocked)
                ?? .wait(reason: "no other node can take a member")
        }
        let targets = PlacementTargets(for: cluster, apartFrom: voters.map(\.id.node), among: nodes)
        func dispensability(_ member: Member) -> (Int, Int, Int, Int, UInt64) {
            (
                isLost(member, of: cluster.configuration) ? 2 : cluster.absent.contains(member.uid) ? 1 : 0,
                member.isVoter ? 0 : 1, cluster.fitness(on: member.id.node).shortcomings,
                targets.neighbours(of: member.id.node), Placement.rank(of: member.id.node, for: cluster.name)
            )
        }
        let ranked = voters.sorted { dispensability($0) > dispensability($1) }
        return ranked.first { cluster.harm(removing: $0) == nil }.map { .take(.remove($0), reason: reason) }
            ?? ranked.first.flatMap { cluster.harm(removing: $0) }.map(Decision.blocked) ?? .rest
    }

    private func waitForLearners(of cluster: Cluster) -> Decision {
        guard let learner = cluster.configuration.members.first(where: \.isPromotable) else { return .rest }
        return .wait(reason: "\(learner.id) is \(cluster.absent.contains(learner.uid) ? "unreachable" : "catching up")")
    }

    /// Proposes a move that spreads a managed cluster's members more evenly over zones. Proposes nothing while a member
    /// is unreachable, because a move would make the cluster's majority depend on one more node. Also proposes nothing
    /// while a running node has no zone, because the first node to get a zone would attract a member of every cluster.
    private func spread(_ cluster: Cluster) -> Decision {
        guard cluster.configuration.isManaged, cluster.absent.isEmpty,
            spreadsZones
        else { return .rest }
        var cluster = cluster
        cluster.verdicts.merge(cluster.crowded.mapValues(Eligibility.Verdict.refused)) { $1 }
        let members = cluster.configuration.members
        var decision = Decision.rest
        for member in members.filter({ $0.uid != cluster.leader }) + members.filter({ $0.uid == cluster.leader }) {
            let targets = targets(for: member, of: cluster).gaining(1, over: member)
            if let target = targets.best(.stable, mayUseReserve: false) {
                return .take(.move(member, to: target), reason: "it shares its zone with another member")
            }
            if let refusals = targets.refusals { decision = .blocked(reason: "members share a zone, and \(refusals)") }
        }
        return decision
    }

    /// Whether members are moved only to spread them over zones.
    package var spreadsZones: Bool { !nodes.values.contains { $0.zone.isEmpty && $0.health > .down && !$0.isRetired } }

    /// Returns whether a move of `member` is only an improvement, because the member could also stay on its node.
    package func isOptional(toMove member: Member, of cluster: Cluster) -> Bool {
        !isLost(member, of: cluster.configuration) && !isRetired(member, of: cluster)
    }

    private func targets(for member: Member, of cluster: Cluster) -> PlacementTargets {
        PlacementTargets(for: cluster, apartFrom: cluster.configuration.companions(of: member), among: nodes)
    }

    // MARK: Leaders

    /// Returns the voter to which leadership should be transferred to balance leaders, or `nil` if the current leader
    /// is the best choice.
    package func successor(in cluster: Cluster) -> Member? {
        func rank(_ member: Member) -> (Willingness, UInt64) {
            (nodes[member.nodeID]?.willingness ?? .willing, Placement.rank(of: member.id.node, for: cluster.name))
        }
        let able = cluster.configuration.voters.filter { member in
            member.uid == cluster.leader
                || nodes[member.nodeID]?.health == .stable && rank(member).0 != .drained
                    && !cluster.absent.contains(member.uid) && !cluster.declining.contains(member.uid)
        }
        return able.min { rank($0) < rank($1) }.flatMap { $0.uid == cluster.leader ? nil : $0 }
    }

    // MARK: The catalogue

    /// Returns the number of voters that the catalogue should have: five if enough nodes are available, unless three
    /// voters would survive the loss of any zone and five would not. Smaller fleets use three voters or one.
    ///
    /// The nodes of existing voters are counted until they are declared dead, so that a restart does not change the
    /// size. Other nodes are counted only while they are up.
    package func catalogueSize(with members: ClusterConfiguration = ClusterConfiguration(members: [])) -> Int {
        let living = Set(members.voters.filter { !deaths.isDead($0.nodeID, for: members) }.map(\.id.node))
        let hosts = nodes.values.filter { $0.takesMembers && ($0.health > .down || living.contains($0.name)) }
        let zones = Dictionary(grouping: hosts, by: \.zone).values.map(\.count)
        let usable = zones.reduce(0) { $0 + (zones.count >= 3 ? min($1, 2) : $1) }
        return usable >= 5 ? 5 : usable >= 2 ? 3 : 1
    }
}

extension ClusterConfiguration {
    /// Returns the nodes of the members with which `member` should not share a zone. Voters and non-voters are spread
    /// over zones separately.
    fileprivate func companions(of member: Member) -> [NodeName] {
        members.filter { $0.uid != member.uid && ($0.role == .nonVoter) == (member.role == .nonVoter) }.map(\.id.node)
    }
}

extension MemberReplacementPlanner.Step {
    /// Describes the step for the node's log output.
    package func description(in cluster: ClusterName) -> String {
        switch self {
        case .add(let node): "adding \(cluster)@\(node)"
        case .move(let old, let node): "moving \(old.id) to \(node)"
        case .remove(let old): "removing \(old.id)"
        case .replace(let old, _): "replacing \(old.id)"
        }
    }
}
