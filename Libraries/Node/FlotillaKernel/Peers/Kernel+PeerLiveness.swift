import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// The connections to other nodes, and whether those nodes are up.
extension Kernel {
    // MARK: Connections

    /// Uses a connection for a node that has none.
    func establish(_ link: Link, of peer: Peer) {
        peer.link = link
        peer.listed.removeAll()
        peer.votes = VotesInFlight()
        peer.isLeaving = false
        peer.wasTried = true
        peer.dialFailures = 0
        peer.counters.connections += 1
        peer.suspicionTimer.forgive(at: now)
        peer.lastAnswer = now
        // The ping goes first, since it has the time of this node's clock. A leader there that is elected by the votes
        // that follow needs it.
        sendPing(to: peer, on: link)
        // It may have changed since the introduction, or since a standby connection was made.
        send(roster, to: peer)
        becameUp(peer)
        sendMachineVersions(to: peer)
        sendApprovals(to: peer)
        shareAddresses(of: peer)
        dropCandidates()
    }

    /// Closes a connection that is not wanted. What was sent on it before still arrives.
    func close(_ link: Link) {
        link.role = .refused
        link.closesAfterFlush = true
        markDirty(link)
    }

    /// Closes all connections to a node, which is down then.
    func drop(_ link: Link, of peer: Peer, reason: String) {
        close(link)
        peer.link = nil
        for link in peer.standby { close(link) }
        peer.standby.removeAll()
        wentDown(peer, reason: reason)
    }

    /// A connection to a node was closed, here or there.
    func connectionClosed(_ link: Link, of peer: Peer, reason: String) {
        peer.standby.removeAll { $0 === link }
        guard peer.link === link else { return }
        peer.link = nil
        peer.nextDial = min(peer.nextDial, now)
        wentDown(peer, reason: reason)
        if !peer.standby.isEmpty { establish(peer.standby.removeFirst(), of: peer) }
    }

    // MARK: Dialling

    /// A node that is connected, but was not reached at its address yet, is dialled this often without a pause, and
    /// then at this interval.
    private static let reachAttempts = 3
    private static let reachInterval = Duration.seconds(60)

    /// An attempt to connect to a node has ended. After a failure the next one waits for a random time, which grows
    /// with the number of failures.
    func dialEnded(_ peer: Peer, failed: Bool) {
        guard peer.isDialling else { return }
        peer.dial = nil
        peer.wasTried = true
        guard failed else { return }
        peer.dialFailures += 1
        let shortest = configuration.redialDelay.lowerBound.wholeNanoseconds
        // An empty node waits only briefly for its fleet, so each address is tried once per interval.
        let longest = configuration.redialDelay.upperBound.wholeNanoseconds / UInt64(peer.addressesToDial.count)
        let ceiling = min(longest, shortest << UInt64(min(peer.dialFailures, 16)))
        peer.nextDial = Instant(
            nanoseconds: now.nanoseconds + UInt64.random(in: shortest...max(shortest, ceiling), using: &random))
        guard peer.link != nil, peer.isToBeReached, peer.dialFailures >= Self.reachAttempts else { return }
        peer.nextDial = now + Self.reachInterval
        if peer.dialFailures == Self.reachAttempts {
            output.events.append(.emptyNodeIsOutOfReach(peer.name, peer.address))
        }
    }

    /// Whether a node is not connected, or must prove that it can be reached.
    func needsDial(_ peer: Peer) -> Bool {
        guard peer.link == nil || peer.isToBeReached else { return false }
        // Another node has taken its name, most likely because the disk was replaced. If the old one comes back, it
        // dials this node.
        return peer.name != identity.name && !peers.contains { $0 !== peer && $0.name == peer.name && $0.isUp }
    }

    /// Dials the nodes that need it.
    func dialMissingPeers() {
        guard !isStopping, !isForgotten else { return }
        for peer in peers where !peer.isDialling && peer.nextDial <= now && needsDial(peer) {
            dialNumber += 1
            peer.dial = dialNumber
            let places = peer.addressesToDial
            let address = places[peer.dialFailures % places.count]
            output.dials.append(Dial(number: dialNumber, name: peer.name, address: address))
        }
    }

    // MARK: Up and down

    private func becameUp(_ peer: Peer) {
        guard !peer.isUp else { return }
        peer.isUp = true
        if let id = peer.id { deadNodeDetector.cameUp(id, at: now) }
        shutOutUntil = nil
        sendReport(to: peer)
        // Its disk is there, whatever an operator has said.
        (peer.missedSince, peer.hasEmptySuccessor) = (nil, false)
        peer.digestMismatches = 0
        versionNews += 1
        output.events.append(.peerUp(peer.name, peer.address))
        notifyMonitors(ofNode: peer.name)
        readmitAll(on: peer)
        peer.deletions.resendAll(at: now)
        // A member that was left behind with a lost one must hear that before it can replace the lost one.
        sendLeftBehind(to: peer)
        sendLostServers(to: peer)
        sendEmptyNodes(to: peer)
        sendLeaderships(to: peer, wantsAnswer: false)
        for server in peer.allSharedServers { report(peer, isUp: true, to: server) }
        // The node must not answer for clusters that were deleted while it was away.
        sendDeletions(to: peer)
        findNamesakes(on: peer)
    }

    private func wentDown(_ peer: Peer, reason: String) {
        guard peer.isUp else { return }
        peer.isUp = false
        if let id = peer.id { deadNodeDetector.wentDown(id, at: now) }
        peer.namesakes.removeAll()
        output.events.append(.peerDown(peer.name, reason: reason))
        notifyMonitors(ofNode: peer.name)
        for server in peer.allSharedServers { report(peer, isUp: false, to: server) }
    }

    /// Tells a server's consensus that its members on a node are up or down.
    private func report(_ peer: Peer, isUp: Bool, to server: HostedServer) {
        for member in server.members where member.peer === peer {
            step(server, isUp ? .peerUp(member.uid) : .peerDown(member.uid))
        }
    }

    /// Another node is stopping. It stays down until it connects again.
    func receiveGoodbye(from peer: Peer) {
        peer.isLeaving = true
        wentDown(peer, reason: "it is stopping")
    }

    /// A frame, or a part of one, has come from a node. Any byte is a sign of life.
    func noteSignOfLife(of peer: Peer, _ type: FrameType?, on link: Link, isWhole: Bool) {
        peer.suspicionTimer.heard(at: now, isRegular: isWhole && type == .pong)
        switch type {
        // A ping may wait for long behind many entries. The acknowledgements of those are answers as well.
        case .pong, .appendReply, .voteReply, .readRoundReply, .readIndexReply: peer.lastAnswer = now
        // Its answers may wait behind its own bulk data. It sends that only to nodes that it hears.
        case .appendEntries, .snapshotPart, .entriesReply, .forwardedCommand:
            guard peer.isUp, peer.link === link else { break }
            peer.lastAnswer = now
            peer.pings.receivedBulk()
        default: break
        }
        if !peer.isUp, peer.link != nil, !peer.isLeaving, answers(peer) { becameUp(peer) }
    }

    /// Whether another node receives what this one sends, as far as its answers show. If a connection works in one
    /// direction only, the node counts as down, so that no leader stays one because of it. Pings may wait behind many
    /// other frames, so an answer has as much time as the longest silence that is allowed.
    private func answers(_ peer: Peer) -> Bool { now <= peer.lastAnswer + configuration.suspicionCeiling }

    /// Sends pings that are due, and takes nodes for down that have been silent for too long.
    func checkPeers(wasStopped: Bool) {
        for peer in peers {
            // The node may have been back while this process stood still.
            if wasStopped, peer.missedSince != nil { peer.missedSince = now }
            guard let link = peer.link else { continue }
            if wasStopped {
                peer.suspicionTimer.forgive(at: now)
                peer.lastAnswer = now
            }
            suspectIfSilent(peer)
            if usesOtherConnection(peer) {
                close(link)
                connectionClosed(link, of: peer, reason: "the other side has another")
                continue
            }
            if !peer.isUp, peer.suspicionTimer.isHopeless(at: now) {
                drop(link, of: peer, reason: "silent")
                peer.nextDial = min(peer.nextDial, now)
                continue
            }
            if peer.nextPing <= now { sendPing(to: peer, on: link) }
            exchangeLeadershipsIfDue(with: peer)
        }
    }

    /// Whether a node answers nothing that is sent over the connection in use, though it sends over another one. The
    /// first has broken there, and this side did not notice.
    private func usesOtherConnection(_ peer: Peer) -> Bool {
        !peer.isUp && !peer.isLeaving && !peer.standby.isEmpty && !answers(peer)
            && !peer.suspicionTimer.suspects(at: now)
    }

    private func suspectIfSilent(_ peer: Peer) {
        guard peer.isUp else { return }
        let isSilent = peer.suspicionTimer.suspects(at: now)
        guard isSilent || !answers(peer) else { return }
        peer.counters.suspicions += 1
        let limit = peer.suspicionTimer.limit / 1_000_000
        wentDown(peer, reason: isSilent ? "silent for more than \(limit) ms" : "it does not answer")
    }

    // MARK: Pings

    private func sendPing(to peer: Peer, on link: Link) {
        peer.nextPing = now + configuration.pingInterval
        peer.votes.forgetPassed(peer.pings)
        let next = peer.pings.next()
        write(.ping(ping(for: peer, sequence: next.ping)), to: link)
        if let sequence = next.pong { write(.pong(ping(for: peer, sequence: sequence)), to: link) }
    }

    /// The contents of a ping, and of the answer to one: the state of this node, and the digest of the clusters that
    /// both share.
    func ping(for peer: Peer, sequence: UInt64) -> PeerMessage.Ping {
        var ping = PeerMessage.Ping(
            sequence: sequence, digest: peer.digest, count: UInt32(peer.sharedServers.count),
            lastBatch: walStatus.lastBatch, isFull: isFull, wallClock: wallClock, program: program)
        ping.freeCapacity = capacity.estimator.free
        return ping
    }

    /// Takes the state of another node from a ping, or from the answer to one.
    func receive(_ ping: PeerMessage.Ping, from peer: Peer) {
        peer.lastBatch = max(peer.lastBatch, ping.lastBatch)
        peer.isFull = ping.isFull ?? false
        if peer.isFull { peer.lastFull = now }
        peer.freeCapacity = ping.freeCapacity
        // After a long way the clock seems to be behind. That does no harm: it never puts a log ahead.
        peer.wallClock = ping.wallClock.map { ClockReading($0, at: now) }
        peer.features.notePing(ping)
        compare(ping, with: peer)
    }
}
