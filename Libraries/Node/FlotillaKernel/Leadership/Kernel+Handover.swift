import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Leaders that hand over without a client's request. `Handover` decides to whom and when.
extension Kernel {
    /// Asks another voter to lead, unless the last attempt for this reason was a moment ago.
    ///
    /// - Returns: whether one was asked.
    @discardableResult
    func handOver(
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
        // This does not need this node's disk: the target gets missing entries from this node's memory, and it can be elected
        // without this server's vote.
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

    /// The candidates that have room. None if they are no majority: they could commit nothing without this node, and the
    /// leader here can at least answer queries.
    func selfSufficient(_ candidates: [Handover.Candidate], in server: HostedServer) -> [Handover.Candidate] {
        let able = candidates.filter { !$0.isFull }
        return server.core.configuration.hasMajority(where: able.map(\.uid).contains) ? able : []
    }

    /// A leadership transfer has ended, whoever has begun it.
    func handoverEnded(_ outcome: TransferOutcome, for server: HostedServer) {
        // The kernel's own transfers are never refused.
        if case .refused = outcome { return }
        if server.handover.end()?.isOfDisk == true, server.core.role != .leader { server.counters.leadershipsLeft += 1 }
    }

    // MARK: Leaders that can't serve

    func fitness(of server: HostedServer) -> Handover.Fitness {
        Handover.Fitness(
            appliesEntries: server.failure == nil && server.hasMachine, isFull: isFull,
            hasUnfitDisk: disk.slowSince != nil || cannotWriteFiles(server),
            seesQuorum: server.core.seesMajority)
    }

    /// Makes a server that can't serve campaign later than the others. If its machine has failed while it leads, it
    /// hands leadership over.
    func checkFitnessToLead(of server: HostedServer) {
        let isReluctant = fitness(of: server).isReluctant
        if isReluctant != server.core.isReluctantToLead { step(server, .reluctantToLead(isReluctant)) }
        if server.failure != nil { handOver(server, because: .cannotServe) }
    }

    /// Asks the next members where those that were asked have not taken over.
    func checkLeadersThatCannotServe() {
        for server in trackedServers where !server.isDeleted && server.cannotServe {
            handOver(server, because: .cannotServe)
        }
    }
}
