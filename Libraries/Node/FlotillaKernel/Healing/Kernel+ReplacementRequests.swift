import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// A leader's response to members that are corrupted, or that lack the memory or disk space to catch up.
extension Kernel {
    /// Handles a request from a member on `peer` that the leader on this node replace the member.
    func receive(_ replacement: Replacement, from peer: Peer) {
        guard let (server, member) = server(addressedBy: replacement.address, from: peer),
            replacement.snapshotIndex.map({ engine.prepareToRebuild(from: $0, server) }) ?? true,
            server.core.role == .leader
        else { return }
        scheduleReplacement(of: member.uid, in: server)
    }

    /// Makes the leader `server` replace the running member `member` as soon as the replacement is safe.
    func scheduleReplacement(of member: ServerUID, in server: HostedServer) {
        server.fleet.unusable.noteRequest(by: member, at: now)
        scheduleRepair(in: server)
    }

    /// Returns the local member to which a message is addressed, and the member that sent the message. Returns `nil`
    /// unless `peer` is up and the sender is a member of the cluster on `peer`.
    func server(addressedBy address: ConsensusAddress, from peer: Peer) -> (HostedServer, sender: Member)? {
        guard peer.isUp, let server = servers[address.target], server.creation.clusterID == address.cluster,
            let member = server.core.configuration.member(address.sender), member.nodeID == peer.id
        else { return nil }
        return (server, member)
    }

    func receive(_ report: StarvationReport, from peer: Peer) {
        guard let server = servers[report.member.cluster], server.core.role == .leader else { return }
        guard let member = server.core.configuration.member(report.member.server) else {
            // The sender was removed from the cluster, but lacks the space to store the configuration entry that
            // removes it. Treat the report as a question whether the sender is still a member, so that the sender
            // learns of its removal.
            return receive([report.member], from: peer)
        }
        guard member.nodeID == peer.id, !server.cannotServe else { return }
        let leader = StarvedMembers.Leader(
            size: engine.size(of: server), applied: server.applied,
            snapshot: min(server.log.floorIndex, server.log.reclaiming.tailLimit))
        let wasLogged = server.fleet.healingState?.starved.isFreeingSpace(on: member.nodeID, at: now) == true
        switch server.fleet.healingState?.starved.step(for: report, from: member.nodeID, leader: leader, at: now) {
        case .wait, nil: break
        case .takeSnapshot: engine.reclaimLog(of: server)
        case .replace:
            // Replace the member only after the start of the leader's log has been compacted, which an archiver can
            // delay. Otherwise the new member would receive the whole log instead of the snapshot.
            if server.core.logTerms.baseIndex > .zero { scheduleReplacement(of: member.uid, in: server) }
            if !wasLogged { log(.memberStarved(member.id)) }
        }
    }
}
