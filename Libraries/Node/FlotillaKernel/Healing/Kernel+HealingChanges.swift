import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Makes the membership changes that `MemberReplacementPlanner` has chosen. Every automatic copy to a new member begins
/// here, and takes a slot of the `HealingThrottle`.
extension Kernel {
    /// The new member, and the index of the entry that added the member.
    private typealias Added = (server: ServerUID, index: LogIndex)

    /// Takes a healing step, unless the step must wait. A later call of `reconcile` then retries it.
    ///
    /// - Returns: whether the step was taken.
    func perform(
        _ step: MemberReplacementPlanner.Step, for cluster: MemberReplacementPlanner.Cluster, by server: HostedServer,
        because reason: String
    ) -> Bool {
        guard !step.copiesData || server.isCatalogue || healingThrottle.hasSlot(for: server.clusterID) else {
            return false
        }
        let added: Added?
        switch step {
        case .remove(let member): return remove(member, of: cluster, by: server, because: reason)
        case .add(let node): added = add(on: node, replacing: nil, for: cluster, by: server)
        case .move(let member, let node): added = add(on: node, replacing: member, for: cluster, by: server)
        case .replace(let member, let disk): added = replace(member, on: disk, for: cluster, by: server)
        }
        guard let added else { return false }
        log(.stepTaken(cluster.name, step, reason: reason))
        guard !server.isCatalogue else { return true }
        healingThrottle.begin(.init(of: server.clusterID, to: added.server, through: added.index, at: now))
        return true
    }

    private func remove(
        _ member: Member, of cluster: MemberReplacementPlanner.Cluster, by server: HostedServer, because reason: String
    ) -> Bool {
        let isStalled = cluster.stalled[member.uid] != nil
        if cluster.configuration.move != nil, !isStalled {
            return endMove(of: server, removing: member, because: reason)
        }
        // A voter is removed only after the others have stored a probe entry. Their reports arrive before that, so the
        // planner then knows which voters are halted.
        for voter in cluster.configuration.voters where member.isVoter { askForProgress(of: voter.uid, server) }
        // An error means that the leader may not change the members at the moment.
        guard mayRemove(member, from: server), (try? change(.remove(member.uid), by: server)) != nil else {
            return false
        }
        log(.stepTaken(cluster.name, .remove(member), reason: reason))
        if isStalled {
            server.fleet.healingState?.cancelCopy(to: member, isNodeUp: deadNodeDetector.isUp(member.nodeID), at: now)
        }
        return true
    }

    /// Adds a member on `node`, optionally as the destination of a move of `old`.
    private func add(
        on node: NodeName, replacing old: Member?, for cluster: MemberReplacementPlanner.Cluster,
        by server: HostedServer
    ) -> Added? {
        // Check the node again, because the planner's view is up to a second old and the node may be down by now.
        guard let disk = try? findNode(node).0, let verdict = cluster.verdicts[disk] else { return nil }
        let share: Eligibility.Share = verdict == .fits ? .ordinary : .reserve
        do throws(FlotillaError) {
            guard let old else {
                return try addMember(on: node, role: .promotable(target: .zero), by: server, share: share) { _ in }
            }
            let isOptional = healingThrottle.planner.isOptional(toMove: old, of: cluster)
            return try moveMember(old.uid, to: node, by: server, share: isOptional ? .optional : share)
        } catch {
            server.fleet.healingState?.avoid(disk, reason: error.message, at: now)
            if let peer = peersByID[disk] { logRefusal(of: server, on: peer, reason: error.message) }
            return nil
        }
    }

    /// Replaces a member with an empty member on the data directory `disk`, in one membership change. The new member
    /// becomes a voter once it has caught up.
    private func replace(
        _ old: Member, on disk: NodeID, for cluster: MemberReplacementPlanner.Cluster, by server: HostedServer
    ) -> Added? {
        // Check the nodes again, because the old data directory may have returned since the planner's view was built.
        guard let peer = peersByID[disk], peer.isUp,
            disk == old.nodeID || peersByID[old.nodeID]?.isUp != true && mark(of: old.nodeID) == .replaced,
            mayRemove(old, from: server)
        else { return nil }
        let new = Member(
            id: old.id, uid: .random(using: &random), nodeID: disk, address: peer.address, role: old.roleOfSuccessor)
        // An error means that the leader may not change the members at the moment.
        guard let index = try? change(.replace(old.uid, by: new), by: server) else { return nil }
        let mayUseReserve = healingThrottle.planner.mayUseReserve(toRepair: old, on: disk, of: cluster)
        server.fleet.healingState?.beginCopy(to: new.uid, share: mayUseReserve ? .reserve : .ordinary, at: now)
        log(.memberReplaced(cluster.name, peer.name))
        invite(new.uid, of: server, on: peer)
        return (new.uid, index)
    }
}

extension Member {
    /// The initial role of a member that replaces this member.
    var roleOfSuccessor: MemberRole { role == .nonVoter ? .nonVoter : .promotable(target: .zero) }
}
