import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Handles stray members, which were removed from their cluster but still exist on their node. A member normally learns
/// of its removal from the members that it knows, but all of them may have moved while its node was offline. A member
/// without a leader therefore asks all nodes.
extension Kernel {
    func reportStrays() {
        guard straySchedule.isDue(at: now) else { return }
        let leaderless = servers.filter {
            ($0.core.leader == nil || $0.isRemovalHandled) && !$0.isStopped && $0.fleet.staging == nil
        }
        let asking = straySchedule.round(of: leaderless.map { ($0.uid, $0.isRemovalHandled) }, at: now)
        let strays = asking.compactMap { servers[$0] }.map(\.stray)
        for page in strays.pages(of: Limits.clustersPerPage) {
            for peer in peers where peer.isUp { engine.send(.strays(page), to: peer) }
        }
    }

    /// Handles a peer's list of members that may have been removed. For each member that is not in the configuration,
    /// the local leader notifies the member of its removal, and may allow the peer to delete it.
    func receive(_ strays: [Stray], from peer: Peer) {
        var obsolete: [ServerUID] = []
        for stray in strays {
            guard let server = servers[stray.cluster], server.core.membershipRefusal == nil,
                server.core.configuration.member(stray.server) == nil
            else { continue }
            let authority = History(of: server.core).authority(over: stray)
            if authority == .remove {
                server.noteSender(stray.server, on: peer)
                engine.step(server, .peerState(stray.server, term: stray.term, leader: nil))
            }
            if authority >= .release, !keepsRemovedData(of: server, on: peer) { obsolete.append(stray.server) }
        }
        if !obsolete.isEmpty { engine.send(.obsolete(obsolete), to: peer) }
    }

    /// Returns whether a removed member's data on `peer` must be kept. The data is always kept for a pinned cluster.
    /// For a managed cluster it is kept while the cluster is under-replicated, unless a new member needs the space.
    private func keepsRemovedData(of leader: HostedServer, on peer: Peer) -> Bool {
        guard leader.core.configuration.isManaged, let id = peer.id else { return true }
        if case .refused(.lacks) = eligibility(for: .healing, in: leader).verdict(
            on: facts(about: id, named: peer.name))
        {
            return false
        }
        return isShort(leader)
    }

    /// Deletes local members that their leaders have reported as removed from a managed cluster. These removals are
    /// automatic, so no operator would delete the members.
    func deleteObsolete(_ uids: [ServerUID]) {
        guard !isCandidate(identity.id) else { return }
        for server in uids.filter(straySchedule.isOld).compactMap({ servers[$0] }) {
            let isOut = server.core.isRemoved || !server.core.hasBeenMember && server.core.leader == nil
            let isAllowed = configuration.healsAutomatically || server.isCatalogue
            if isOut, isAllowed, !engine.hasUncancellableJob(server) { delete(server) }
        }
    }
}

extension Array {
    func pages(of size: Int) -> [[Element]] {
        stride(from: 0, to: count, by: size).map { Array(self[$0...].prefix(size)) }
    }
}
