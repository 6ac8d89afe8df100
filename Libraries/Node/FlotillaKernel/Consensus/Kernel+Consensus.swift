import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Runs the consensus of each server: gives it events, and carries out the actions that it answers with.
extension Kernel {
    /// Gives an event to a server's consensus and carries out what follows.
    func step(_ server: HostedServer, _ event: Event) {
        step(server) { $0.step(event, now: now, actions: &$1) }
    }

    @inline(__always)
    private func step(_ server: HostedServer, _ step: (inout RaftServer, inout Actions) -> Void) {
        var actions = acquireScratch()
        step(&server.core, &actions)
        perform(&actions, for: server)
        updateRemovalStatus(of: server)
        markDirty(server)
    }

    /// Tells a server's consensus that entries are durable, here or on a follower. The server is marked dirty only if
    /// the end of the turn has something to do: mostly the entry is committed already, or not yet.
    @inline(__always)
    func acknowledge(by server: HostedServer, _ step: (inout RaftServer, inout Actions) -> Void) {
        let durableIndex = server.core.durableIndex
        var actions = acquireScratch()
        step(&server.core, &actions)
        // Entries that were applied before they were durable here may have had to wait for that, as a snapshot does. So
        // has the end of the cluster, applied or not.
        let isAwaited =
            server.core.durableIndex > durableIndex
            && (server.applied > durableIndex || server.core.committedEnd != nil)
        // The other members must learn of a new commit index, too.
        let isNews = isAwaited || server.core.needsFlush || !actions.areMessages
        perform(&actions, for: server)
        updateRemovalStatus(of: server)
        if isNews { markDirty(server) } else { arm(server) }
    }

    /// Carries out actions in order, and gives their memory back.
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
        // Nearly all actions are messages.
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
        case .sendSnapshot(let uid): logs.offerSnapshot(of: server, to: uid)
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

    func send(_ message: ConsensusMessage, from server: HostedServer, to uid: ServerUID) {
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
            // The leader's node may not have been connected when the server was deleted.
            if wasHosted(address.target) { sendLostServer(address.target, to: peer) }
            if !sendClusterEnds(of: [address.cluster], to: peer) {
                send(.unknownServer(address.target, address.cluster), to: peer)
            }
            return
        }
        // This server was left behind itself, and is quarantined in a moment.
        if !leftBehindHere.isEmpty, leftBehindHere[server.uid] != nil { return }
        // A member that was left behind belongs to another history. Only its requests for votes are answered: a refused
        // vote is all that older nodes understand.
        if !server.isPlain, let record = server.leftBehind.last(where: { $0.uid == address.sender }) {
            if !server.isShrinkPending { send(.leftBehind([record.message]), to: peer) }
            guard case .voteRequest = message else { return }
        }
        if !server.isPlain || server.isRemovalHandled || !server.core.isMemberUp(address.sender) {
            server.noteSender(address.sender, on: peer)
            markMemberUp(address.sender, of: server, on: peer)
        }
        guard case .appendEntries(let append) = message else {
            // A member helps with the first election only once it holds its cluster's name on disk.
            if case .voteRequest = message, durableStarts[server.uid] != nil { return }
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

    /// Verifies entries from another member, and gives them to the server's consensus.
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
        // Mostly nothing is to be done until the entries are durable, or committed.
        let isNews = !isOnlyAccepted || !server.isPlain || server.applied < server.core.commitIndex
        if isNews { markDirty(server) } else { arm(server) }
    }
}

extension HostedServer {
    /// The node of another server.
    @inline(__always)
    func peer(of uid: ServerUID) -> Peer? {
        for position in members.indices where members[position].uid == uid && members[position].peer != nil {
            return members[position].peer
        }
        return unknownSenders[uid]
    }

    /// Remembers the node of a sender that is not among the members, so that it can be answered.
    func noteSender(_ uid: ServerUID, on peer: Peer) {
        guard !members.contains(where: { $0.uid == uid }) else { return }
        // It may lead by a configuration that this server has not seen yet. Any node may claim that, so the number is
        // limited.
        if unknownSenders.count >= Limits.members { unknownSenders.removeAll() }
        unknownSenders[uid] = peer
    }
}
