import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// How far a server with an empty log is with the check of its cluster's name.
struct NameCheck {
    /// What must be known about the name. Only a request makes it less than `chosen`.
    var mode = ClientRequest.StartCluster.Mode.chosen
    /// The number of the question that is under way in this campaign.
    var attempt: UInt64?
    /// When the next one may be asked.
    var nextAttempt: Instant?
    /// Until when the server waits for the first census of its fleet.
    var censusDeadline: Instant?
    /// Why the last answer did not let the server pass.
    var obstacle: FlotillaError?
    /// The nodes that have said that their member has given the start up.
    var givenUp: Set<NodeID> = []
}

/// One try of a server to pass the gate.
struct GateAttempt {
    let server: HostedServer
    let number: UInt64
    /// The members that have granted its pre-vote.
    let electorate: [ServerUID]

    /// The server's check, if it still waits for this attempt.
    var check: NameCheck? {
        !server.isDeleted && server.nameCheck?.attempt == number && server.core.lastIndex == .zero
            ? server.nameCheck : nil
    }
}

/// One name is one cluster: no cluster elects its first leader while a node that answers holds its name for another.
///
/// A server with an empty log asks all nodes between pre-vote and vote, in each campaign. Only those that have granted the
/// pre-vote may elect it. So a majority of the cluster holds the name from before the question until it has a leader, and
/// of two rivals at least one sees the other. If no node holds the name, the server claims it in the catalogue, which also
/// knows the clusters of silent nodes.
extension Kernel {
    /// How long a server waits before it asks again.
    private static let pause = Duration.milliseconds(100)

    /// Lets a server that has won its pre-vote go on, or asks whether it may. The gate stays open for good once the server
    /// has entries and its node has started.
    func checkGate(of server: HostedServer) {
        guard !isStarting, !isForgotten else { return }
        guard server.core.lastIndex == .zero else {
            passGate(server, electorate: nil)
            (server.core.isGated, server.nameCheck) = (false, nil)
            return
        }
        guard server.core.isAtGate else { return }
        guard !server.isCatalogue else {
            // Only the coordinator of its census has the names that it begins with.
            if census?.ballot.catalogue == server.clusterID { passGate(server, electorate: nil) }
            return
        }
        let check = server.nameCheck ?? NameCheck()
        if check.mode == .private {
            for peer in peers { suspectNamesake(of: server.creation.clusterName, on: peer) }
            return passGate(server, electorate: nil)
        }
        guard durableStarts[server.uid] == nil, check.attempt == nil, check.nextAttempt.map({ $0 <= now }) ?? true
        else { return }
        let attempt = inquiries.nextNumber()
        server.nameCheck = check
        server.nameCheck?.attempt = attempt
        askAllNodes(
            PeerMessage.NameQuestion(
                name: server.creation.clusterName, cluster: server.creation.clusterID, isElecting: true),
            for: .gate(GateAttempt(server: server, number: attempt, electorate: server.core.preVoters)))
    }

    /// Sets what must be known about the name of a cluster that has had no leader yet.
    func setStartMode(_ mode: ClientRequest.StartCluster.Mode, of server: HostedServer) {
        guard server.core.lastIndex == .zero else { return }
        server.nameCheck = server.nameCheck ?? NameCheck()
        server.nameCheck?.mode = mode
        markDirty(server)
    }

    /// All nodes have answered, or are silent.
    func decideGate(_ attempt: GateAttempt, rivals: [ServerSummary], silent: [Roster.Node]) {
        guard let check = attempt.check else { return }
        let (server, name) = (attempt.server, attempt.server.creation.clusterName)
        if let winner = rivals.first(where: { beats($0, server) }) { return giveUp(server, nameIsHeld(by: winner)) }
        if let rival = rivals.first { return end(attempt, obstacle: nameIsHeld(by: rival)) }
        starts[server.clusterID]?.silent = Set(silent.map(\.name) + unmetPeers).sorted()
        guard !founding.usesCatalogue else {
            let claim = Registration(name: name, cluster: server.clusterID, claimant: identity.id)
            let patience = check.mode == .chosen ? configuration.readPatience : cataloguePatience
            return askCatalogue(about: name, after: .claim(claim), for: .claim(attempt), patience: patience)
        }
        let size = server.creation.initial.members.count
        let unknown =
            check.mode == .chosen
            ? obstacle(toChosen: name, size: size, silent: silent) ?? awaitFirstCensus(server) : nil
        end(attempt, obstacle: unknown.map { FlotillaError(.clusterNotFormed, $0) })
    }

    /// - Parameter registered: the clusters that have the name after the claim; `nil` if the catalogue has not answered.
    func decideClaim(_ attempt: GateAttempt, registered: [ClusterID]?) {
        guard let check = attempt.check else { return }
        let (server, name) = (attempt.server, attempt.server.creation.clusterName)
        guard let registered else {
            // A start on named nodes goes ahead, and its leader registers it later.
            return end(
                attempt, obstacle: check.mode == .chosen ? FlotillaError(.clusterNotFormed, doubt(about: name)) : nil)
        }
        guard registered == [server.clusterID] else { return end(attempt, obstacle: nameIsRegistered(name)) }
        server.registeredEpoch = registrar.epoch
        end(attempt, obstacle: nil)
    }

    private func end(_ attempt: GateAttempt, obstacle: FlotillaError?) {
        guard let check = attempt.check else { return }
        let server = attempt.server
        server.nameCheck?.attempt = nil
        server.nameCheck?.obstacle = obstacle
        guard let obstacle else { return passGate(server, electorate: attempt.electorate) }
        server.nameCheck?.nextAttempt = now + Self.pause
        // A client that waits is told the reason.
        if obstacle != check.obstacle, starts[server.creation.clusterID] == nil {
            output.events.append(.firstElectionWaits(server.creation.id, reason: obstacle.message))
        }
    }

    /// Whether a server must give way to a rival. One that has not voted and has no entries gives way itself, if its
    /// identity is the higher one (`giveWay`).
    private func beats(_ rival: ServerSummary, _ server: HostedServer) -> Bool {
        if rival.isEstablished { return true }
        return rival.term > .zero && (server.core.term == .zero || rival.cluster < server.creation.clusterID)
    }

    private func passGate(_ server: HostedServer, electorate: [ServerUID]?) {
        guard server.core.isAtGate else { return }
        var actions = acquireScratch()
        server.core.passGate(electorate: electorate, now: now, actions: &actions)
        perform(&actions, for: server)
        markDirty(server)
    }

    /// Gives up a start of this node in favour of a cluster that has a majority already, if that has the lower identity.
    /// A private store never gives way.
    func giveWay(to question: PeerMessage.NameQuestion, from peer: Peer) {
        guard let rival = question.cluster, let server = servers[question.name],
            rival < server.creation.clusterID, !server.isEstablished, server.core.term == .zero,
            server.nameCheck?.mode != .private
        else { return }
        giveUp(
            server,
            FlotillaError(.clusterExists, "node \(peer.name) is starting another cluster named \(question.name)"))
    }

    /// The error for a new cluster whose name a server on some node holds.
    func nameIsHeld(by holder: ServerSummary) -> FlotillaError {
        let command = "(flotilla server delete \(holder.id))"
        let advice =
            if holder.state == .lost {
                "; its member is in the lost state: restore the cluster, or delete the member \(command)"
            } else if holder.isEstablished, holder.leader == nil {
                "; if it was deleted while that node was offline, delete what is left of it \(command)"
            } else {
                ""
            }
        return FlotillaError(.clusterExists, "node \(holder.node) already has a cluster named \(holder.name)\(advice)")
    }
}
