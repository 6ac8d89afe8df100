import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// A node that has restarted with an empty data directory and a new node ID, while clusters still have members under
/// its old node ID.
struct EmptyNode {
    /// The peer with the node's old ID, which is down.
    let old: Peer
    /// The peer with the node's new ID, which is running.
    let new: Peer

    /// The number of clusters with a member on this node that also had a member in the old data directory.
    var missingMembers: Int { old.allSharedServers.count { !$0.isCatalogue } }
}

/// Rebuilds the members of nodes that restarted with an empty data directory.
///
/// The old data directory is either destroyed or merely not mounted. A missing mount often affects several nodes at the
/// same time, and the unmounted directories may then hold the only copies of the data. The old node ID is therefore
/// marked as replaced only after `rebuildAfter`, or when an operator runs `node rebuild`. While several nodes are
/// empty, only an operator can start the rebuild. After the old ID is marked as replaced, `MemberReplacementPlanner`
/// recreates the members on the new node.
extension Kernel {
    /// Marks the old IDs of empty nodes as replaced when `rebuildAfter` has elapsed, and dials the nodes whose members
    /// must be rebuilt.
    func checkEmptyNodes() {
        noteEmptySuccessors()
        let found = findEmptyNodes()
        for node in found where node.old.fleet.missedSince == nil { node.old.fleet.missedSince = now }
        // Include empty nodes that are down at present, because an operator may have stopped them to mount the correct
        // data directory.
        let missed = peers.filter { !$0.isUp && $0.fleet.missedSince != nil && $0.id?.isPlaceholder == false }
        let names = reportEmptyNodes(missed.filter(\.hasServers))
        // Restart the waiting time while several nodes are empty, because an operator mounts their data directories one
        // after the other.
        if names.count > 1 { for peer in missed { peer.fleet.missedSince = now } }
        for node in found where isGone(node, amongEmpty: names) {
            if let row = node.old.id.flatMap({ roster[$0] }), let new = diskUp(of: row.name) { replace([row], by: new) }
        }
        // Rebuild a node only after this node has reached it at its advertised address. An incoming connection does not
        // prove that other members can connect to the node.
        engine.verifyAddresses(of: found.filter(isBeingRebuilt).map(\.new))
    }

    private func isBeingRebuilt(_ node: EmptyNode) -> Bool { node.old.hasServers && mark(of: node.old.id) == .replaced }

    /// Returns the peers that are down and may host members, each paired with a running peer that has the same name.
    func findEmptyNodes() -> [EmptyNode] {
        peers.filter { !$0.isUp && $0.id != nil && ($0.hasServers || mark(of: $0.id).mayHaveServers) }.compactMap {
            old in
            peers.first { $0 !== old && $0.name == old.name && $0.isUp }.map { EmptyNode(old: old, new: $0) }
        }
    }

    // MARK: Reports

    /// Sends the other nodes the names of the nodes that this node considers empty, and logs the empty nodes that any
    /// node has reported.
    ///
    /// - Returns: The names of the empty nodes that any node has reported.
    private func reportEmptyNodes(_ missed: [Peer]) -> [NodeName] {
        let own = Set(missed.map(\.name)).sorted()
        if own != emptyNodes {
            emptyNodes = own
            for peer in peers where peer.isUp { sendEmptyNodes(to: peer) }
        }
        // Include the reports of other nodes, which may be missing members of clusters that have no member on this
        // node.
        let reported = Set(own + peers.filter(\.isUp).flatMap(\.fleet.emptyNodes)).sorted()
        let all = own.isEmpty ? [] : reported
        if all != loggedEmptyNodes {
            loggedEmptyNodes = all
            let missing = missed.reduce(0) { $0 + $1.allSharedServers.count { !$0.isCatalogue } }
            log(.nodesAreEmpty(all, members: missing, patience: configuration.rebuildAfter))
        }
        return reported
    }

    /// Sends `peer` the names of the nodes that this node considers empty. The list is truncated at
    /// `Limits.nodesPerPage`, which is harmless because no automatic rebuild happens with so many empty nodes.
    func sendEmptyNodes(to peer: Peer) {
        engine.send(.emptyNodes(Array(emptyNodes.prefix(Limits.nodesPerPage))), to: peer)
    }

    // MARK: Replacement

    /// Returns whether to stop waiting for the old data directory of a node that restarted with an empty directory, and
    /// mark the old directory as replaced.
    ///
    /// - Parameter names: The nodes that restarted with an empty data directory and lack members as a result, according
    ///   to the reports of all nodes.
    private func isGone(_ node: EmptyNode, amongEmpty names: [NodeName]) -> Bool {
        // Check whether the data directory that is now offline never hosted a member. That happens if the node ran on
        // an empty directory for a while, and now has its original data directory again.
        let isUnused = node.old.id.flatMap { roster[$0] }.map { !$0.isUsed && $0.zone != nil } ?? false
        guard mark(of: node.old.id).mayHaveServers, isSuccessor(node.new) || isUnused,
            let since = node.old.fleet.missedSince,
            let timeout = configuration.rebuildAfter, now >= since + timeout
        else { return false }
        // If no cluster on this node had a member in the old data directory, leave the decision to the nodes whose
        // clusters are missing members. However, once a rebuild of the node has begun, an old directory that never
        // hosted a member must not block the rebuild.
        guard node.old.hasServers else {
            return names.isEmpty || isUnused && findEmptyNodes().contains { $0.new === node.new && isBeingRebuilt($0) }
        }
        return names.count == 1 && node.old.allSharedServers.allSatisfy { isMissedByOthers(node, of: $0) }
    }

    /// Returns whether the nodes of the cluster's other voters also report `node` as empty. If they do not, the old
    /// member is healthy, and only its connection to this node is broken.
    private func isMissedByOthers(_ node: EmptyNode, of server: HostedServer) -> Bool {
        server.members.allSatisfy { member in
            guard let peer = member.peer, peer !== node.old, member.isVoter, server.core.isUp(member.uid)
            else { return true }
            return peer.fleet.emptyNodes.contains(node.new.name)
        }
    }

    /// Handles `node rebuild`, with which an operator declares that an empty node's old data directory is permanently
    /// lost. The node's members are then replaced immediately.
    func rebuild(_ name: NodeName) -> ClientResponse {
        let old = roster.nodes.filter { row in
            guard row.name == name, row.id != identity.id, peersByID[row.id]?.isUp != true else { return false }
            return row.mark.mayHaveServers || row.mark == .replaced && !row.id.isPlaceholder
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

    /// Marks the data directories in `old` as replaced by `new`. If `new` was itself marked as replaced earlier, it
    /// becomes active again.
    private func replace(_ old: [Roster.Node], by new: Roster.Node) {
        for row in old { setMark(.replaced, of: row) }
        if new.mark == .replaced { setMark(.active, of: new) }
    }
}
