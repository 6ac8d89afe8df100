import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// A node that runs under a new identity while clusters still have members under its old one.
struct EmptyNode {
    /// The node under its old identity.
    let old: Peer
    /// The node that runs.
    let new: Peer

    /// How many clusters with a member on this node miss their member there.
    var missingMembers: Int { old.allSharedServers.count { !$0.isCatalogue } }
}

/// Nodes that came back with an empty data directory.
///
/// Either the disk is gone, or nobody has mounted it. The second often happens to several nodes at once, and then the
/// unmounted disks have the only copies. So the old identity is marked replaced only after `rebuildAfter`, or when an
/// operator says that the disk is gone. While another node is empty too, only the operator counts. Each leader that meets
/// the successor of a replaced node gets its members back, one at a time.
extension Kernel {
    /// Marks old identities as replaced once their time is over, and finds out on which nodes members are to be replaced.
    func checkEmptyNodes() {
        noteEmptySuccessors()
        let found = findEmptyNodes()
        for node in found where node.old.missedSince == nil { node.old.missedSince = now }
        // This includes nodes that are down at the moment, perhaps for somebody to mount the right disk.
        let missed = peers.filter { !$0.isUp && $0.missedSince != nil && $0.id?.isStandIn == false }
        let names = reportEmptyNodes(missed.filter(\.hasServers))
        // People mount disks one after the other, so the time starts again until only one node is empty.
        if names.count > 1 { for peer in missed { peer.missedSince = now } }
        for node in found where isGone(node, amongEmpty: names) {
            if let row = node.old.id.flatMap({ roster[$0] }), let new = diskUp(of: row.name) { replace([row], by: new) }
        }
        for peer in peers { peer.isToBeReached = false }
        let replaced = found.filter { $0.old.hasServers && mark(of: $0.old.id) == .replaced }
        // Other members must be able to connect to the node. That it connects to them is not enough.
        for node in replaced { node.new.isToBeReached = !node.new.wasReached }
        nodesToRebuild = replaced.filter(\.new.wasReached)
    }

    /// The nodes that are down and may matter, while another one of their name is up.
    func findEmptyNodes() -> [EmptyNode] {
        peers.filter { !$0.isUp && $0.id != nil && ($0.hasServers || mark(of: $0.id).mayHaveServers) }.compactMap {
            old in
            peers.first { $0 !== old && $0.name == old.name && $0.isUp }.map { EmptyNode(old: old, new: $0) }
        }
    }

    // MARK: Reports

    /// Tells the other nodes which nodes are empty as seen from here, and logs all that any node has reported.
    ///
    /// - Returns: the names that were reported by any node.
    private func reportEmptyNodes(_ missed: [Peer]) -> [NodeName] {
        let own = Set(missed.map(\.name)).sorted()
        if own != emptyNodes {
            emptyNodes = own
            for peer in peers where peer.isUp { sendEmptyNodes(to: peer) }
        }
        // Other nodes may miss members of clusters that have none here.
        let reported = Set(own + peers.filter(\.isUp).flatMap(\.emptyNodes)).sorted()
        let all = own.isEmpty ? [] : reported
        if all != loggedEmptyNodes {
            loggedEmptyNodes = all
            let missing = missed.reduce(0) { $0 + $1.allSharedServers.count { !$0.isCatalogue } }
            output.events.append(.nodesAreEmpty(all, members: missing, patience: configuration.rebuildAfter))
        }
        return reported
    }

    /// Tells another node which nodes are empty as seen from here. The list is cut at `Limits.nodesPerPage`: with so
    /// many empty nodes nothing is replaced anyway.
    func sendEmptyNodes(to peer: Peer) {
        send(.emptyNodes(Array(emptyNodes.prefix(Limits.nodesPerPage))), to: peer)
    }

    // MARK: Replacement

    /// Whether the time is over in which the old disk of an empty node is waited for.
    ///
    /// - Parameter names: the empty nodes on which any node misses members.
    private func isGone(_ node: EmptyNode, amongEmpty names: [NodeName]) -> Bool {
        // The old identity is the unused one if a node has run without its disk for a while, and has that disk again.
        let isUnused = node.old.id.flatMap { roster[$0] }.map { !$0.isUsed && $0.zone != nil } ?? false
        guard mark(of: node.old.id).mayHaveServers,
            founding.tracksDiskGenerations || node.old.hasEmptySuccessor || isUnused,
            let since = node.old.missedSince,
            let patience = configuration.rebuildAfter, now >= since + patience
        else { return false }
        // Where members are missing, the nodes that miss them decide. Once they have, no unused disk may hold up the rebuild.
        guard node.old.hasServers else {
            return names.isEmpty || isUnused && nodesToRebuild.contains { $0.new === node.new }
        }
        return names.count == 1 && node.old.allSharedServers.allSatisfy { isMissedByOthers(node, of: $0) }
    }

    /// Replaces a member of a leader's cluster on each node to rebuild. Called once a second for each server, a few
    /// servers at a time, since thousands of membership changes in one turn would hold up all other work.
    func rebuildMembers(of server: HostedServer) {
        guard server.core.role == .leader else { return }
        for node in nodesToRebuild where !node.old.isUp && node.new.isUp && mark(of: node.old.id) == .replaced {
            rebuildMember(of: server, on: node)
        }
    }

    private func rebuildMember(of server: HostedServer, on node: EmptyNode) {
        guard !hasMemberCatchingUp(in: server), server.core.membershipRefusal == nil,
            let old = server.core.configuration.members.first(where: { $0.nodeID == node.old.id })
        else { return }
        guard let new = replaceMember(old, of: server, on: node.new) else { return }
        invite(new, of: server, on: node.new)
    }

    /// Whether the nodes of the other voters miss the old node too. If not, its member is well, and only its connection
    /// with this node is broken. Nodes of earlier releases can't say what they miss, and are not asked.
    private func isMissedByOthers(_ node: EmptyNode, of server: HostedServer) -> Bool {
        server.members.allSatisfy { member in
            guard let peer = member.peer, peer !== node.old, member.isVoter, server.core.isUp(member.uid),
                peer.features.reportsEmptyNodes
            else { return true }
            return peer.emptyNodes.contains(node.new.name)
        }
    }

    /// An operator says that the disk is gone which an empty node had before, so that its members are replaced at once.
    func rebuild(_ name: NodeName) -> ClientResponse {
        let old = roster.nodes.filter { row in
            guard row.name == name, row.id != identity.id, peersByID[row.id]?.isUp != true else { return false }
            return row.mark.mayHaveServers || row.mark == .replaced && !row.id.isStandIn
        }
        if let new = diskUp(of: name), !old.isEmpty || new.mark == .replaced {
            replace(old, by: new)
            return .done
        }
        return .error(
            FlotillaError(
                .invalidArgument,
                "no member is missing on node \(name): it is down, or has not come back with an empty data directory"))
    }

    private func diskUp(of name: NodeName) -> Roster.Node? {
        roster.nodes.first { $0.name == name && deadNodeDetector.isUp($0.id) }
    }

    /// Writes disks off. The one that takes their place may have been written off before.
    private func replace(_ old: [Roster.Node], by new: Roster.Node) {
        for row in old { setMark(.replaced, of: row) }
        if new.mark == .replaced { setMark(.active, of: new) }
    }
}
