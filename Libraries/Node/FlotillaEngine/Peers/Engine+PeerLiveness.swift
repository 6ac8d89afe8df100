import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Manages the connections to other nodes, and detects whether those nodes are up.
extension Engine {
    // MARK: Connections

    /// Makes `link` the active connection to `peer`, which must have no active connection, and sends the initial
    /// messages.
    func establish(_ link: Link, of peer: Peer) {
        precondition(peer.link == nil && !peer.isUp, "\(peer.name) already has a connection")
        peer.link = link
        peer.listed.removeAll()
        peer.votes = VotesInFlight()
        peer.isLeaving = false
        peer.wasTried = true
        peer.dialFailures = 0
        peer.counters.connections += 1
        peer.suspicionTimer.forgive(at: now)
        peer.lastAnswer = now
        // Send the ping first, because it carries this node's wall clock time. A member on the peer needs that time if
        // the votes that follow make it leader.
        sendPing(to: peer, on: link)
        becameUp(peer, isNewConnection: true)
    }

    /// Closes an unwanted connection after its queued data has been sent.
    func close(_ link: Link) {
        link.role = .refused
        link.closesAfterFlush = true
        markDirty(link)
    }

    /// Closes `link` and all standby connections to `peer`, and marks the peer as down.
    package func drop(_ link: Link, of peer: Peer, reason: String) {
        close(link)
        peer.link = nil
        for link in peer.standby { close(link) }
        peer.standby.removeAll()
        wentDown(peer, reason: reason)
    }

    /// Handles a connection to `peer` that either side has closed, and switches to a standby connection if there is
    /// one.
    func connectionClosed(_ link: Link, of peer: Peer, reason: String) {
        peer.standby.removeAll { $0 === link }
        guard peer.link === link else { return }
        peer.link = nil
        peer.nextDial = min(peer.nextDial, now)
        wentDown(peer, reason: reason)
        if !peer.standby.isEmpty { establish(peer.standby.removeFirst(), of: peer) }
    }

    // MARK: Dialling

    /// The number of quick attempts to reach a connected peer at its advertised address. Further attempts are made
    /// every `reachInterval`.
    private static let reachAttempts = 3
    private static let reachInterval = Duration.seconds(60)

    /// Handles the end of an attempt to connect to `peer`. After a failure, the next attempt is delayed by a randomized
    /// exponential backoff.
    func dialEnded(_ peer: Peer, failed: Bool) {
        guard peer.isDialling else { return }
        peer.dial = nil
        peer.wasTried = true
        guard failed else { return }
        peer.dialFailures += 1
        let shortest = configuration.redialDelay.lowerBound.wholeNanoseconds
        // Divide the maximum redial delay by the number of the peer's addresses, so that every address is tried within
        // that delay. This matters because a peer with an empty data directory waits only briefly for its fleet to
        // connect.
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

    /// Returns whether this node should dial `peer`, because the peer is disconnected or its advertised address must be
    /// verified.
    package func needsDial(_ peer: Peer) -> Bool {
        guard peer.link == nil || peer.isToBeReached else { return false }
        // Do not dial a peer whose name a running node has taken, most likely after its data directory was replaced. If
        // the old peer returns, it dials this node.
        return peer.name != identity.name && !peers.contains { $0 !== peer && $0.name == peer.name && $0.isUp }
    }

    /// Starts a connection attempt for each peer that needs one and whose backoff has elapsed.
    package func dialMissingPeers() {
        guard !isStopping else { return }
        for peer in peers where !peer.isDialling && peer.nextDial <= now && needsDial(peer) {
            dialNumber += 1
            peer.dial = dialNumber
            let places = peer.addressesToDial
            let address = places[peer.dialFailures % places.count]
            output.dials.append(Dial(number: dialNumber, name: peer.name, address: address))
        }
    }

    // MARK: Up and down

    /// - Parameter isNewConnection: `false` if the peer was suspected in error. The connection is then probably
    ///   congested, so the long messages are paced. Otherwise they would cause the next suspicion.
    private func becameUp(_ peer: Peer, isNewConnection: Bool) {
        guard !peer.isUp else { return }
        peer.isUp = true
        // The peer's data directory evidently still exists, even if an operator has declared it lost, so stop treating
        // the peer as missing.
        peer.digestMismatches = 0
        versionNews += 1
        output.events.append(.peerUp(peer.name, peer.address))
        notifyMonitors(ofNode: peer.name)
        readmitAll(on: peer)
        delegate.peerIsComingUp(peer, isNewConnection: isNewConnection)
        // Send the exclusions from shrinks before the list of `lost` members. An excluded member must learn of its
        // exclusion before it can try to replace a `lost` member.
        if isNewConnection { sendLeaderships(to: peer, wantsAnswer: false) } else { exchangeLeaderships(with: peer) }
        for server in peer.allSharedServers { report(peer, isUp: true, to: server) }
        // Send the deletions now, so that the peer does not serve clusters that were deleted while it was offline.
        delegate.peerCameUp(peer, isNewConnection: isNewConnection)
    }

    private func wentDown(_ peer: Peer, reason: String) {
        guard peer.isUp else { return }
        peer.isUp = false
        delegate.peerWentDown(peer)
        output.events.append(.peerDown(peer.name, reason: reason))
        notifyMonitors(ofNode: peer.name)
        for server in peer.allSharedServers { report(peer, isUp: false, to: server) }
    }

    /// Tells the Raft core of `server` that the members on `peer` are up or down.
    private func report(_ peer: Peer, isUp: Bool, to server: HostedServer) {
        for member in server.members where member.peer === peer {
            step(server, isUp ? .peerUp(member.uid) : .peerDown(member.uid))
        }
    }

    /// Handles a peer's announcement that it is shutting down. The peer is considered down until it opens a new
    /// connection.
    func receiveGoodbye(from peer: Peer) {
        peer.isLeaving = true
        wentDown(peer, reason: "it is stopping")
    }

    /// Updates the failure detector after a frame, or part of a frame, has arrived from `peer`. Any received byte shows
    /// that the peer is alive.
    func noteSignOfLife(of peer: Peer, _ type: FrameType?, on link: Link, isWhole: Bool) {
        peer.suspicionTimer.heard(at: now, isRegular: isWhole && type == .pong)
        switch type {
        // Treat all of these replies as proof that the peer receives this node's messages, because a ping can be queued
        // behind many entries for a long time.
        case .pong, .appendReply, .voteReply, .readRoundReply, .readIndexReply: peer.lastAnswer = now
        // Treat bulk data as a response too. The peer's replies may be queued behind that data, and the peer sends bulk
        // data only to nodes from which it receives messages.
        case .appendEntries, .snapshotPart, .entriesReply, .forwardedCommand:
            guard peer.isUp, peer.link === link else { break }
            peer.lastAnswer = now
            peer.pings.receivedBulk()
        default: break
        }
        guard !peer.isUp, peer.link != nil, !peer.isLeaving, answers(peer) else { return }
        peer.suspicionTimer.noteFalseSuspicion(at: now)
        becameUp(peer, isNewConnection: false)
    }

    /// Returns whether `peer` has responded recently, which shows that it receives this node's messages.
    ///
    /// A peer whose connection works in only one direction is considered down, so that such a connection cannot keep a
    /// leader in office. A response may take up to `suspicionCeiling`, because pings can be queued behind many other
    /// frames.
    private func answers(_ peer: Peer) -> Bool { now <= peer.lastAnswer + configuration.suspicionCeiling }

    /// Sends the pings that are due, and marks peers as down if they have been unresponsive for too long. Passes each
    /// peer that keeps its connection to `check`.
    package func checkPeers(wasStopped: Bool, then check: (Peer) -> Void) {
        for peer in peers {
            // Restart the wait before a rebuild, because the missing node may have returned while this process was
            // suspended.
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
            check(peer)
        }
    }

    /// Returns whether `peer` no longer responds on the active connection, but is still sending on a standby
    /// connection. In that case the active connection has failed on the peer's side without this node noticing.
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

    /// Returns the payload of a ping or pong for `peer`, which contains this node's status and the digest of the
    /// clusters that both nodes share.
    func ping(for peer: Peer, sequence: UInt64) -> PeerMessage.Ping {
        var ping = PeerMessage.Ping(
            sequence: sequence, digest: peer.digest, count: UInt32(peer.sharedServers.count),
            lastBatch: walStatus.lastBatch, isFull: isFull, wallClock: wallClock, program: program)
        ping.freeCapacity = capacity.estimator.free
        return ping
    }

    /// Updates the status of `peer` from a ping or pong that the peer has sent.
    func receive(_ ping: PeerMessage.Ping, from peer: Peer) {
        peer.lastBatch = max(peer.lastBatch, ping.lastBatch)
        peer.isFull = ping.isFull
        if peer.isFull { peer.lastFull = now }
        peer.freeCapacity = ping.freeCapacity
        // Network delay makes the peer's clock appear to lag. That error is harmless, because it can never move the
        // timestamps of a Raft log forward.
        peer.wallClock = ClockReading(ping.wallClock, at: now)
        peer.program = ping.program
        compare(ping, with: peer)
    }
}
