import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Sends entries and chunks to other nodes as fast as their connections take them (see `SendWindow`).
extension Kernel {
    /// Tells the kernel how many of the bytes that `Link.drain` has handed over still wait for the socket. An owner that
    /// never calls this is taken to send everything at once. A turn must follow if the number has fallen.
    public func socketHolds(_ bytes: Int, of link: Link) { link.noteBacklog(bytes, at: now) }

    /// Has a leader send what it has gathered.
    @inline(__always)
    func flush(_ server: HostedServer) {
        var actions = acquireScratch()
        server.core.flush(log: LogView(server), links: ServerLinks(server), now: now, actions: &actions)
        perform(&actions, for: server)
        updateRemovalStatus(of: server)
        if !server.isPlain, !server.segmentReads.fetched.isEmpty { releaseFetchedEntries(of: server) }
    }

    /// Whether bulk data waits that could be sent once this turn's output is.
    var hasBulkToSend: Bool {
        peers.contains { !$0.window.isIdle && $0.window.hasCapacity(unsent: $0.link?.backlog ?? 0) }
    }

    /// Adds bulk data to the connections that have room. The owner may call it again after it has sent a turn's output.
    package func fillSendWindows() {
        for peer in peers {
            if !peer.window.isIdle { fillSendWindow(of: peer) }
            if peer.fetches.hasWaiting { startWaitingFetches(for: peer) }
        }
    }

    /// For a node that is down, all that waits gets its turn, and sends nothing.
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
        // An offer of a snapshot has timeouts.
        updateTracking(of: server)
        arm(server)
    }

    /// About how many bytes wait to be sent to a node: on its connection, in the logs of the servers that wait for
    /// their turn, and in the snapshots that it receives.
    func queuedBytes(for peer: Peer) -> Int {
        guard peer.isUp, let link = peer.link else { return 0 }
        let receiving = trackedServers.filter { !$0.isDeleted && !$0.log.outgoing.isEmpty }.map(\.flow)
        return Set(peer.window.waitingFlows + peer.fetches.waitingFlows + receiving).reduce(link.unsentBytes) {
            sum, flow in
            guard let server = servers[flow: flow] else { return sum }
            return sum
                + (server.bytesLeftOfTransfer(to: peer) ?? server.nextIndex(for: peer).map(server.bytesOfLog) ?? 0)
        }
    }

    /// The most bytes that are queued on the connection to any node.
    package var longestPeerQueue: Int { peers.map { $0.link?.unsentBytes ?? 0 }.max() ?? 0 }
}

/// The windows through which one leader sends.
struct ServerLinks: FollowerLinks {
    private let server: HostedServer

    init(_ server: HostedServer) { self.server = server }

    func allowance(for follower: ServerUID, isProbe: Bool) -> Int {
        guard let peer = server.peer(of: follower), let link = peer.link else { return .max }
        let bytes = peer.window.allowance(for: server.flow, unsent: link.unsentBytes)
        // A full node will most likely drop the probe, so it gets one entry.
        return isProbe && peer.isFull ? min(bytes, 1) : bytes
    }

    func waitForCapacity(for follower: ServerUID, next: LogIndex) {
        guard let peer = server.peer(of: follower), !peer.window.isWaiting(server.flow) else { return }
        let (table, share) = (server.table, SendWindow.smallestShare)
        // Measuring takes time, and many entries are not few bytes.
        let areFew = table.contains(next) && table.lastIndex - next < 64
        peer.window.wait(
            server.flow, bytes: areFew ? table.extent(from: next, through: table.lastIndex, bytes: share).bytes : share)
    }
}

extension HostedServer {
    /// The next entry that this leader has to send to a node; `nil` if it sends no entries there.
    func nextIndex(for peer: Peer) -> LogIndex? {
        guard core.role == .leader else { return nil }
        let follower = core.peerOverview.first { $0.isUp && $0.state != .snapshot && self.peer(of: $0.uid) === peer }
        // A probe does not move `next`.
        return follower.map { max($0.next, ($0.match + $0.inFlightEntries).next) }
    }

    /// The bytes of the entries from an index on, estimated from their average sizes.
    fileprivate func bytesOfLog(from first: LogIndex) -> Int {
        let count = table.lastIndex.next - table.firstIndex
        let inMemory = table.byteCount / max(1, count) * max(0, min(count, table.lastIndex.next - first))
        guard first < table.firstIndex else { return inMemory }
        return log.segments.slices(from: first, through: table.firstIndex.previous).reduce(inMemory) { sum, slice in
            let average = slice.segment.entryBytes / max(1, slice.segment.count)
            return sum + average * (slice.range.upperBound.next - slice.range.lowerBound)
        }
    }

    /// About how much a node lacks of the snapshot that it receives, and of the log behind it; `nil` if it receives none.
    fileprivate func bytesLeftOfTransfer(to node: Peer) -> Int? {
        guard let member = log.outgoing.members.first(where: { peer(of: $0) === node }),
            let transfer = log.outgoing[member],
            let file = transfer.file
        else { return nil }
        let size = file.liveCount > 0 ? min(liveBytes, 1 << 40) : Int(clamping: file.bytes)
        return max(0, size - transfer.acknowledgedBytes) + bytesOfLog(from: file.index.next)
    }
}
