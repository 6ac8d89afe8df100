import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Passes the engine's reports to the parts of the kernel that they concern. A method of the delegate that concerns
/// only one part is in the files of that part.
extension Kernel: EngineDelegate {
    // MARK: Peers

    package func admitNode(of member: Member) -> Bool {
        guard mark(of: member.nodeID) != .forgotten else { return false }
        noteNode(of: member)
        return true
    }

    package func peerIsComingUp(_ peer: Peer, isNewConnection: Bool) {
        // Send the roster again, because it may have changed since the handshake, especially if this connection was on
        // standby.
        if isNewConnection { send(roster, to: peer) }
        if let id = peer.id { deadNodeDetector.cameUp(id, at: now) }
        shutOutUntil = nil
        sendReport(to: peer)
        peer.fleet.missedSince = nil
        peer.fleet.deletions.resendAll(at: now)
        sendExclusions(to: peer)
        sendLostServers(to: peer)
        sendEmptyNodes(to: peer)
    }

    package func peerCameUp(_ peer: Peer, isNewConnection: Bool) {
        sendDeletions(to: peer)
        peer.fleet.nameSurveyAt = isNewConnection ? now : now + configuration.suspicionCeiling * 2
        findDuplicateNamesIfDue(on: peer)
        guard isNewConnection else { return }
        sendMachineVersions(to: peer)
        sendApprovals(to: peer)
        sendTreeNames(to: peer)
        engine.shareAddresses(of: peer)
        if peer.address == identity.address { log(.addressShared(peer.address, with: peer.name)) }
        dropCandidates()
    }

    package func peerWentDown(_ peer: Peer) {
        if let id = peer.id { deadNodeDetector.wentDown(id, at: now) }
        peer.fleet.duplicateNames = peer.fleet.duplicateNames.mapValues { _ in DuplicateName() }
    }

    // MARK: Members on other nodes

    package func receivedMessage(forMissing address: ConsensusAddress, from peer: Peer) {
        if wasHosted(address.target) { sendLostServer(address.target, to: peer) }
        if !sendClusterEnds(of: [address.cluster], to: peer) {
            engine.send(.unknownServer(address.target, address.cluster), to: peer)
        }
    }

    package func peer(_ peer: Peer, hasListed clusters: [ClusterID]) { sendClusterEnds(of: clusters, to: peer) }

    package func memberIsNotListed(_ member: ServerUID, of server: HostedServer, on peer: Peer) {
        invite(member, of: server, on: peer)
    }

    package func memberIsRunning(_ member: ServerUID, of server: HostedServer) {
        // The member is no longer `lost`: its files may have been unreadable at its node's previous start, but not at
        // this start. Clear the flag even if the member was considered up, because all members of a node are considered
        // up as soon as the node connects.
        if !server.core.isUp(member) || server.fleet.unusable.lost.contains(member) {
            server.fleet.unusable.noteReturn(of: member)
        }
    }

    package func memberLacksSpace(_ member: ServerUID, of server: HostedServer, on peer: Peer) {
        guard let node = peer.id, server.fleet.healingState?.starved.isFreeingSpace(on: node, at: now) != true else {
            return
        }
        let reason = Eligibility.Obstacle.lacks(.disk).reason(on: peer.name)
        copyWasRefused(to: member, of: server, reason: reason, hasBegun: true)
    }

    // MARK: Members on this node

    package func roleChanged(_ role: Role, of server: HostedServer) {
        if role == .leader { beginHealingState(of: server, in: server.core.term) }
        server.fleet.nameCheck?.attempt = nil
    }

    package func leaderBecameKnown(to server: HostedServer) {
        for (ticket, _) in server.fleet.locateWaiters.drain() { answerLocate(ticket, about: server) }
        finishStartIfLed(server)
    }

    package func changeIsDurable(_ change: MemberLifeChange) {
        switch change {
        case .created(let uid): serverIsDurable(uid)
        case .stopped(let placeholder): finishStop(of: placeholder)
        case .deleted(let uid):
            guard deletions.isServerRecord(uid) else { return }
            deletions.reached(.durable, uid)
            removeFiles(of: uid, keeping: discarded.removeOrder(for: uid))
        }
    }

    package func pendingWork(of server: HostedServer) -> PendingWork { server.fleet.pendingWork }

    package func finishTurn(of server: HostedServer) -> Bool {
        if server.fleet.isShrinkPending { sendExclusionsOnceCommitted(server) }
        if !starts.isEmpty { finishStartIfLed(server) }
        return server.core.endIndex != nil && deleteIfClusterEnded(server)
    }
}
