import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Performs automatic leadership transfers, which no client has requested. `Handover` selects the target and the time
/// of each transfer.
extension Engine {
    /// Starts a leadership transfer to another voter, unless the last attempt for the same reason was too recent.
    ///
    /// - Returns: Whether a transfer was started.
    @discardableResult
    package func handOver(
        _ server: HostedServer, because reason: Handover.Reason,
        to choose: ([Handover.Candidate]) -> [Handover.Candidate] = { $0 }
    ) -> Bool {
        let term = server.core.term
        guard server.core.role == .leader, server.core.transferTarget == nil,
            server.handover.isDue(reason, in: term, at: now)
        else { return false }
        let candidates = choose(candidates(toLead: server))
        guard let target = server.handover.successor(for: reason, among: candidates, in: term, at: now) else {
            return false
        }
        // The transfer works even if this node's disk is stalled. The target receives missing entries from this node's
        // memory, and can be elected without this member's vote.
        step(server, .transferLeadership(to: target, giveUpAt: now + configuration.raft.electionTimeout))
        return true
    }

    private func candidates(toLead server: HostedServer) -> [Handover.Candidate] {
        server.core.peerOverview.filter { $0.isVoter && $0.isUp }.map { member in
            var candidate = Handover.Candidate(uid: member.uid)
            candidate.match = member.match
            candidate.willingness = willingness(of: member.uid, in: server)
            candidate.isFull = server.peer(of: member.uid)?.isFull ?? false
            candidate.isPreferred = server.core.configuration.move?.new == member.uid
            candidate.isBehind = member.match < server.core.commitIndex
            candidate.isInstalling = server.log.outgoing[member.uid]?.isAccepted == true
            return candidate
        }
    }

    /// Returns the candidates whose nodes have free memory and disk space, provided that those candidates form a
    /// majority. Otherwise returns no candidates: they could not commit without this node, and the current leader can
    /// at least answer queries.
    func selfSufficient(_ candidates: [Handover.Candidate], in server: HostedServer) -> [Handover.Candidate] {
        let able = candidates.filter { !$0.isFull }
        return server.core.configuration.hasMajority(where: able.map(\.uid).contains) ? able : []
    }

    /// Updates the transfer state and metrics after any leadership transfer has ended, whether the engine or a client
    /// started the transfer.
    func handoverEnded(_ outcome: TransferOutcome, for server: HostedServer) {
        // Ignore a rejected transfer, which must be a client's, because the Raft core never rejects the engine's
        // automatic transfers.
        if case .refused = outcome { return }
        if server.handover.end()?.isOfDisk == true, server.core.role != .leader { server.counters.leadershipsLeft += 1 }
    }

    // MARK: Leaders that can't serve

    /// Makes a member that is unfit to be leader start elections later than the other members. If the member is leader
    /// and its state machine has failed, the member also transfers leadership.
    func checkFitnessToLead(of server: HostedServer) {
        let isReluctant = !server.appliesEntries || isFull
        if isReluctant != server.core.isReluctantToLead { step(server, .reluctantToLead(isReluctant)) }
        if server.failure != nil { handOver(server, because: .cannotServe) }
    }

    /// Retries the leadership transfer of each leader that cannot apply entries, trying another voter if the previous
    /// target did not become leader.
    func checkLeadersThatCannotServe() {
        for server in trackedServers where !server.isObsolete && server.cannotServe {
            handOver(server, because: .cannotServe)
        }
    }

    /// Returns the preference for hosting leaders of the node that hosts `member`.
    package func willingness(of member: ServerUID, in server: HostedServer) -> Willingness {
        server.members.first { $0.uid == member }?.peer?.willingness ?? .willing
    }

    /// Sets whether this node's members start elections later than the members on other nodes.
    package func setLastChoice(_ isLastChoice: Bool) {
        self.isLastChoice = isLastChoice
        for server in servers where !server.isStopped {
            server.core.setLastChoice(isLastChoice, now: now)
            arm(server)
        }
    }
}
