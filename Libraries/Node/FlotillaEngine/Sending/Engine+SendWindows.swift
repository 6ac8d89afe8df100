import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Sends log entries and snapshot chunks to other nodes as fast as the connections can transmit them (see
/// `SendWindow`).
extension Engine {
    /// Tells the engine how many of the bytes that `Link.drain` has returned are still waiting to be written to the
    /// socket.
    ///
    /// If the owner never calls this method, the engine assumes that all data is sent immediately. The owner must run
    /// another turn after the number has decreased.
    package func socketHolds(_ bytes: Int, of link: Link) { link.noteBacklog(bytes, at: now) }

    /// Makes the leader `server` send its pending entries and messages to its followers.
    @inline(__always)
    func flush(_ server: HostedServer) {
        var actions = acquireScratch()
        server.core.flush(log: LogView(server), links: ServerLinks(server), now: now, actions: &actions)
        perform(&actions, for: server)
        updateRemovalStatus(of: server)
        if !server.isPlain, !server.segmentReads.fetched.isEmpty { releaseFetchedEntries(of: server) }
    }

    /// Whether any peer has queued entries or chunks that could be sent after this turn's output has been written.
    var hasBulkToSend: Bool {
        peers.contains { !$0.window.isIdle && $0.window.hasCapacity(unsent: $0.link?.backlog ?? 0) }
    }

    /// Adds queued entries and chunks to the connections whose send windows have capacity. The owner may call this
    /// method again after it has sent a turn's output.
    package func fillSendWindows() {
        for peer in peers {
            if !peer.window.isIdle { fillSendWindow(of: peer) }
            if peer.fetches.hasWaiting { startWaitingFetches(for: peer) }
        }
    }

    /// Sends queued entries and chunks to `peer` until its send window is full. If the peer is down, the whole queue is
    /// processed, but nothing is sent.
    private func fillSendWindow(of peer: Peer) {
        var unsent: Int { peer.isUp ? peer.link?.unsentBytes ?? 0 : 0 }
        while let turn = peer.window.nextTurn(unsent: unsent) {
            let before = unsent
            switch turn {
            case .entries(let flow): if let server = servers[flow: flow] { resumeSending(of: server) }
            case .chunk(.snapshotPart(let part)): send(part, to: peer)
            case .chunk(.entriesReply(let reply)): send(reply, to: peer)
            case .chunk(let message): send(message, to: peer)
            }
            peer.window.endTurn(sent: unsent - before)
        }
    }

    private func resumeSending(of server: HostedServer) {
        guard server.core.role == .leader else { return }
        seal(server)
        server.core.linkHasCapacity()
        flush(server)
        // Sending may have started a snapshot transfer, whose timeouts the periodic checks must track.
        updateTracking(of: server)
        arm(server)
    }

    /// Returns the approximate number of bytes that wait to be sent to `peer`. The total includes the connection's
    /// buffer, the unsent log entries of the waiting leaders, and the remainder of running snapshot transfers.
    package func queuedBytes(for peer: Peer) -> Int {
        guard peer.isUp, let link = peer.link else { return 0 }
        let receiving = trackedServers.filter { !$0.isObsolete && !$0.log.outgoing.isEmpty }.map(\.flow)
        return Set(peer.window.waitingFlows + peer.fetches.waitingFlows + receiving).reduce(link.unsentBytes) {
            sum, flow in
            guard let server = servers[flow: flow] else { return sum }
            return sum
                + (server.bytesLeftOfTransfer(to: peer) ?? server.nextIndex(for: peer).map(server.bytesOfLog) ?? 0)
        }
    }

    /// The largest number of unsent bytes on the connection to any peer.
    package var longestPeerQueue: Int { peers.map { $0.link?.unsentBytes ?? 0 }.max() ?? 0 }
}

/// Gives the Raft core of one leader access to the send windows of its followers' nodes.
struct ServerLinks: FollowerLinks {
    private let server: HostedServer

    init(_ server: HostedServer) { self.server = server }

    func allowance(for follower: ServerUID, isProbe: Bool) -> Int {
        guard let peer = server.peer(of: follower), let link = peer.link else { return .max }
        let bytes = peer.window.allowance(for: server.flow, unsent: link.unsentBytes)
        // Limit a probe to one entry if the peer is out of memory or disk space, because the peer will most likely drop
        // the probe.
        return isProbe && peer.isFull ? min(bytes, 1) : bytes
    }

    func waitForCapacity(for follower: ServerUID, next: LogIndex) {
        guard let peer = server.peer(of: follower), !peer.window.isWaiting(server.flow) else { return }
        let (table, share) = (server.table, SendWindow.smallestShare)
        // Measure the pending entries only if there are few. Measuring takes time, and many entries probably exceed the
        // smallest share anyway.
        let areFew = table.contains(next) && table.lastIndex - next < 64
        peer.window.wait(
            server.flow, bytes: areFew ? table.extent(from: next, through: table.lastIndex, bytes: share).bytes : share)
    }
}

extension HostedServer {
    /// Returns the index of the next entry that this leader must send to its follower on `peer`, or `nil` if the leader
    /// is not sending entries to the peer.
    func nextIndex(for peer: Peer) -> LogIndex? {
        guard core.role == .leader else { return nil }
        let follower = core.peerOverview.first { $0.isUp && $0.state != .snapshot && self.peer(of: $0.uid) === peer }
        // Also count the entries in flight, because sending a probe does not advance `next`.
        return follower.map { max($0.next, ($0.match + $0.inFlightEntries).next) }
    }

    /// Returns the size in bytes of the log entries from `first` onward, estimated from average entry sizes.
    fileprivate func bytesOfLog(from first: LogIndex) -> Int {
        let count = table.lastIndex.next - table.firstIndex
        let inMemory = table.byteCount / max(1, count) * max(0, min(count, table.lastIndex.next - first))
        guard first < table.firstIndex else { return inMemory }
        return log.segments.slices(from: first, through: table.firstIndex.previous).reduce(inMemory) { sum, slice in
            let average = slice.segment.entryBytes / max(1, slice.segment.count)
            return sum + average * (slice.range.upperBound.next - slice.range.lowerBound)
        }
    }

    /// Returns the approximate number of bytes that `node` still needs of the snapshot that it is receiving and of the
    /// log after the snapshot. Returns `nil` if the node is not receiving a snapshot from this member.
    fileprivate func bytesLeftOfTransfer(to node: Peer) -> Int? {
        guard let member = log.outgoing.members.first(where: { peer(of: $0) === node }),
            let transfer = log.outgoing[member],
            let file = transfer.file
        else { return nil }
        let size = file.liveCount > 0 ? min(liveBytes, 1 << 40) : Int(clamping: file.bytes)
        return max(0, size - transfer.acknowledgedBytes) + bytesOfLog(from: file.index.next)
    }
}

extension Peer {
    /// Whether the leader `server` waits for its share of the connection to this peer, or of the reads from segments.
    package func isWaitingToSend(_ server: HostedServer) -> Bool {
        window.isWaiting(server.flow) || fetches.isWaiting(server.flow)
    }
}
