import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Drives each member's Raft core: passes events to the core, and performs the actions that the core returns.
extension Engine {
    /// Passes an event to the member's Raft core, and performs the resulting actions.
    package func step(_ server: HostedServer, _ event: Event) {
        step(server) { $0.step(event, now: now, actions: &$1) }
    }

    /// Makes a leader step down, provided that the other voters can elect a leader without it.
    func resign(_ server: HostedServer) { step(server) { $0.resign(now: now, actions: &$1) } }

    @inline(__always)
    private func step(_ server: HostedServer, _ step: (inout RaftServer, inout Actions) -> Void) {
        var actions = acquireScratch()
        step(&server.core, &actions)
        perform(&actions, for: server)
        updateRemovalStatus(of: server)
        markDirty(server)
    }

    /// Runs a Raft step that reports entries as durable, locally or on a follower. As an optimization, the member is
    /// marked dirty only if work remains for the end of the event loop turn. Most acknowledgements do not change the
    /// commit index.
    @inline(__always)
    func acknowledge(by server: HostedServer, _ step: (inout RaftServer, inout Actions) -> Void) {
        let durableIndex = server.core.durableIndex
        var actions = acquireScratch()
        step(&server.core, &actions)
        // Some work waits for local durability: a snapshot of entries that were applied before they were durable, and
        // the deletion of the cluster.
        let isAwaited =
            server.core.durableIndex > durableIndex
            && (server.applied > durableIndex || server.core.committedEnd != nil)
        // Also mark the member dirty if the core has something to send, such as a new commit index.
        let isNews = isAwaited || server.core.needsFlush || !actions.areMessages
        perform(&actions, for: server)
        updateRemovalStatus(of: server)
        if isNews { markDirty(server) } else { arm(server) }
    }

    /// Performs the Raft core's actions in order, and returns their buffer to the engine for reuse.
    @inline(__always)
    func perform(_ actions: inout Actions, for server: HostedServer) {
        if !actions.list.isEmpty { performAll(&actions, for: server) }
        returnScratch(&actions)
    }

    private func performAll(_ actions: inout Actions, for server: HostedServer) {
        for action in actions.list { perform(action, for: server) }
    }

    @inline(__always)
    private func perform(_ action: Action, for server: HostedServer) {
        // Handle messages inline as a fast path, because nearly all actions are messages.
        guard case .send(let message, let uid) = action else { return performAny(action, for: server) }
        send(message, from: server, to: uid)
    }

    private func performAny(_ action: Action, for server: HostedServer) {
        switch action {
        case .send(let message, let uid): send(message, from: server, to: uid)
        case .persistHardState(let state): output.records.append(.hardState(server.uid, state))
        case .truncate(let index, _): truncate(server, from: index)
        case .accept: preconditionFailure("entries are accepted that never came")
        case .appendNoop(let index): appendNoop(at: index, for: server)
        case .appendConfiguration(let index, let configuration):
            appendConfiguration(configuration, at: index, for: server)
        case .sendSnapshot(let uid): if server.distrust == nil { logs.offerSnapshot(of: server, to: uid) }
        case .fetchEntries(let index): fetchEntries(of: server, from: index)
        case .wantSnapshot(let index, let term, let sender):
            logs.receiveOffer(of: SnapshotName(index: index, term: term), from: sender, for: server)
        case .resetLog(let index, _): resetLog(of: server, after: index)
        case .readReady(let token, let index): readIsReady(token, at: index, for: server)
        case .readAborted(let token): readIsLost(token, for: server)
        case .contradicted(let index):
            guard server.failure == nil else { break }
            halt(
                server,
                MachineFailure(
                    index: max(index, server.applied.next),
                    message: "the leader's entry \(index) contradicts a committed one: some member has lost its data"))
        case .roleChanged(let role): roleChanged(role, of: server)
        case .leaderChanged(let leader, let term): leaderChanged(leader, term: term, of: server)
        case .transferEnded(to: let target, let outcome): transferEnded(outcome, to: target, for: server)
        }
    }

    package func send(_ message: ConsensusMessage, from server: HostedServer, to uid: ServerUID) {
        guard let peer = server.peer(of: uid), let link = peer.link else { return }
        let address = ConsensusAddress(cluster: server.clusterID, sender: server.uid, target: uid)
        if case .appendEntries(let append) = message, append.count > 0 {
            server.counters.appendsSent += 1
            let log = LogView(server)
            var next = append.previousIndex.next
            guard let extent = log.extent(from: next, through: append.lastIndex, bytes: .max),
                extent.through == append.lastIndex
            else { preconditionFailure("entries that are not at hand") }
            link.write { message.encodeFrame(to: address, entryBytes: extent.bytes, into: &$0) }
            while next <= append.lastIndex {
                let run = log.run(from: next, through: append.lastIndex)
                link.append(run.bytes)
                next = run.last.next
            }
        } else {
            if case .voteRequest(let request) = message, !peer.votes.admit(request, to: uid, peer.pings) { return }
            link.write { message.encodeFrame(to: address, into: &$0) }
        }
        markDirty(link)
    }

    /// Handles a consensus frame from another node.
    func receiveConsensus(_ type: FrameType, body: consuming ByteBuffer, from peer: Peer) throws(WireError) {
        var rest = body
        guard let (message, address) = try ConsensusMessage.read(type, from: &rest) else { return }
        guard let server = servers[address.target], server.clusterID == address.cluster else {
            counters.unknownServerMessages += 1
            // Tell the sender if the target member was deleted or is lost, because the leader's node may have been
            // disconnected when that happened.
            return delegate.receivedMessage(forMissing: address, from: peer)
        }
        // Ignore messages to a member that another member's `server shrink` has excluded. The member is about to be
        // quarantined.
        if !servers.awaitingQuarantine.isEmpty, servers.awaitingQuarantine[server.uid] != nil { return }
        // The sender was excluded by this member's `server shrink`, so its log belongs to a diverged history. Ignore
        // its messages except for vote requests, which this member rejects.
        if !server.isPlain, !delegate.admit(message, from: address.sender, on: peer, for: server) { return }
        if !server.isPlain || server.isRemovalHandled || !server.core.isMemberUp(address.sender) {
            server.noteSender(address.sender, on: peer)
            markMemberUp(address.sender, of: server, on: peer)
        }
        guard case .appendEntries(let append) = message else {
            // Ignore vote requests until the member's creation record is durable, so that every voter in the first
            // election holds the cluster's name on disk.
            if case .voteRequest = message, server.awaitsCreationRecord { return }
            if case .appendReply = message {
                acknowledge(by: server) { $0.step(message, from: address.sender, now: now, actions: &$1) }
            } else {
                if case .voteReply = message { peer.votes.answered(by: address.sender) }
                step(server) { $0.step(message, from: address.sender, now: now, actions: &$1) }
            }
            return
        }
        server.counters.appendsReceived += 1
        guard let taken = needsBackpressure ? admit(append, rest, for: server) : append else {
            let notice = CommitNotice(term: append.term, commitIndex: append.commitIndex)
            return step(server, .message(.commitNotice(notice), from: address.sender))
        }
        try receive(taken, rest, from: address.sender, for: server)
    }

    /// Verifies the entries of an AppendEntries message, and passes them to the member's Raft core.
    func receive(
        _ append: AppendEntries, _ entries: ByteBuffer, from sender: ServerUID, for server: HostedServer
    ) throws(WireError) {
        let received = try ReceivedEntries(entries, following: append, reusing: &receivedTerms)
        server.counters.entriesReceived += UInt64(append.count)
        var actions = acquireScratch()
        server.core.step(
            .appendEntries(
                append, from: sender, terms: received.terms, configurations: received.configurations,
                end: received.endIndex),
            now: now, actions: &actions)
        var isOnlyAccepted = true
        for action in actions.list {
            if case .accept(let skip) = action {
                accept(received, skipping: skip, for: server)
            } else {
                isOnlyAccepted = false
                perform(action, for: server)
            }
        }
        returnScratch(&actions)
        if !received.configurations.isEmpty { refreshMembers(of: server) }
        updateRemovalStatus(of: server)
        // Avoid marking the member dirty if possible. There is usually no more work until the entries are durable or
        // committed.
        let isNews = !isOnlyAccepted || !server.isPlain || server.applied < server.core.commitIndex
        if isNews { markDirty(server) } else { arm(server) }
    }
}

extension HostedServer {
    /// Returns the peer node that hosts the member `uid`, or `nil` if that node is unknown.
    @inline(__always)
    package func peer(of uid: ServerUID) -> Peer? {
        for position in members.indices where members[position].uid == uid && members[position].peer != nil {
            return members[position].peer
        }
        return unknownSenders[uid]
    }

    /// Records the node of a sender that is not in this member's configuration, so that replies can be routed to the
    /// sender.
    package func noteSender(_ uid: ServerUID, on peer: Peer) {
        guard !members.contains(where: { $0.uid == uid }) else { return }
        // The sender may be the leader in a configuration that this member has not received yet. Any node can claim
        // that, so limit the size of the table.
        if unknownSenders.count >= Limits.members { unknownSenders.removeAll() }
        unknownSenders[uid] = peer
    }
}
