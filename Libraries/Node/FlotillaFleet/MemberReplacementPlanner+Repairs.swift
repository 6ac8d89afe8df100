import FlotillaWire

/// Plans repairs. A repair replaces a member whose data is unusable with an empty member on the node of the same name.
/// The cluster stays on its nodes, so pinned clusters are repaired too.
extension MemberReplacementPlanner {
    /// A member that needs a repair, and the data directory on which its node runs now.
    private typealias Need = (member: Member, disk: NodeID)

    /// Returns the first repair that is possible now, or `nil` if there is none.
    func repair(_ cluster: Cluster) -> Decision? {
        let members = cluster.configuration
        for (member, disk) in needs(of: cluster) {
            // Let one member catch up at a time. A lost member does not wait, because that member may be the obstacle.
            guard !cluster.isCatchingUp || cluster.lost.contains(member.uid),
                members.removing(member.uid).hasMajority(where: { !cluster.absent.contains($0) })
            else { continue }
            // The other member of a move takes the place of the unusable member.
            if members.move?.involves(member.uid) == true {
                return .take(.remove(member), reason: "\(member.id) is lost or damaged")
            }
            guard obstacle(toRepair: member, on: disk, of: cluster) == nil else { continue }
            let reason = disk == member.nodeID ? "it is lost or damaged" : "its node has a new data directory"
            return .take(.replace(member, on: disk), reason: reason)
        }
        return nil
    }

    /// Returns whether a member of the cluster needs a repair, even if the repair is not possible yet.
    package func needsRepair(_ cluster: Cluster) -> Bool { !needs(of: cluster).isEmpty }

    /// Returns the data directories that can't host the new members of repairs, with the reasons.
    package func refusedRepairs(of cluster: Cluster) -> [(disk: NodeID, reason: String)] {
        needs(of: cluster).compactMap { member, disk in
            obstacle(toRepair: member, on: disk, of: cluster).map { (disk, $0.reason(on: member.id.node)) }
        }
    }

    /// Returns why a node can't host the new member of a repair. The old member must then stay, because the cluster
    /// would lose its vote without gaining a replacement.
    func obstacle(toRepair member: Member, on disk: NodeID, of cluster: Cluster) -> Eligibility.Obstacle? {
        cluster.verdicts[disk]?.allowingReserve(mayUseReserve(toRepair: member, on: disk, of: cluster)).obstacle
    }

    private func needs(of cluster: Cluster) -> [Need] {
        let members = cluster.configuration.members
        let unusable =
            members.filter { cluster.lost.contains($0.uid) } + members.filter { cluster.corrupted.contains($0.uid) }
        let rebuilt = members.compactMap { member -> Need? in
            guard let old = nodes[member.nodeID], old.isReplaced, old.health == .down, let disk = otherDisk(of: member),
                nodes[disk]?.isReached == true
            else { return nil }
            return (member, disk)
        }
        return unusable.map { ($0, $0.nodeID) } + rebuilt
    }
}
