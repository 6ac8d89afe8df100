import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// The state of the check that a new cluster's name is unique, which a member with an empty Raft log performs before
/// the first election.
struct NameCheck {
    /// How strictly the cluster name is checked before the first election. Defaults to `.chosen`, the strictest mode.
    /// Only an explicit request to start a cluster, start a member or trigger an election can relax the mode.
    var mode = ClientRequest.StartCluster.Mode.chosen
    /// The number of the name check that is running for the current election, or `nil` if no check is running.
    var attempt: UInt64?
    /// The earliest time at which a failed name check may be repeated.
    var nextAttempt: Instant?
    /// The time until which the member waits for the fleet's first census, which creates the catalogue.
    var censusDeadline: Instant?
    /// The reason why the last name check blocked the election, or `nil` if the check succeeded.
    var obstacle: FlotillaError?
    /// The nodes that have reported that their member has abandoned the cluster's creation.
    var givenUp: Set<NodeID> = []
}

/// One attempt of a member to verify that its cluster's name is unique before the first election.
struct GateAttempt {
    let server: HostedServer
    let number: UInt64
    /// The members that granted the pre-vote that preceded this attempt.
    let electorate: [ServerUID]

    /// The member's name check, or `nil` if the member no longer waits for the result of this attempt.
    var check: NameCheck? {
        !server.isObsolete && server.fleet.nameCheck?.attempt == number && server.core.lastIndex == .zero
            ? server.fleet.nameCheck : nil
    }
}

/// Keeps cluster names unique by blocking a new cluster's first election while any reachable node hosts a different
/// cluster with the same name. This check is called the *gate*.
///
/// Each time a member with an empty log wins a pre-vote, it asks all nodes whether the name is in use before it
/// requests votes. Only votes from members that granted the pre-vote count in that election. A majority of the new
/// cluster therefore exists, and is visible to name queries, from before the query is sent until a leader is elected.
/// If two clusters start concurrently with the same name, at least one of them discovers the other.
///
/// If no node reports a conflict, the member registers the name in the catalogue. The catalogue also detects conflicts
/// with clusters whose nodes are unreachable.
extension Kernel {
    /// The time that a member waits after a failed name check before it checks again.
    private static let pause = Duration.milliseconds(100)

    /// Lets a member that has won its pre-vote request votes, or first starts the check that its cluster's name is
    /// unique. The check is disabled permanently once the member has log entries and its node has finished starting.
    package func checkGate(of server: HostedServer) {
        guard !isStarting, !isForgotten else { return }
        guard server.core.lastIndex == .zero else {
            engine.removeGate(of: server)
            server.fleet.nameCheck = nil
            return
        }
        guard server.core.isAtGate else { return }
        guard !server.isCatalogue else {
            // A new catalogue is seeded with the cluster names that the census collected. Only the node that
            // coordinates the census has that list, so only its member may become the catalogue's first leader.
            if census?.ballot.catalogue == server.clusterID { engine.passGate(server, electorate: nil) }
            return
        }
        let check = server.fleet.nameCheck ?? NameCheck()
        if check.mode == .private {
            for peer in peers { suspectDuplicateName(of: server.creation.clusterName, on: peer) }
            return engine.passGate(server, electorate: nil)
        }
        guard durableStarts[server.uid] == nil, check.attempt == nil, check.nextAttempt.map({ $0 <= now }) ?? true
        else { return }
        let attempt = inquiries.nextNumber()
        server.fleet.nameCheck = check
        server.fleet.nameCheck?.attempt = attempt
        askAllNodes(
            PeerMessage.NameQuestion(
                name: server.creation.clusterName, cluster: server.creation.clusterID, isElecting: true),
            for: .gate(GateAttempt(server: server, number: attempt, electorate: server.core.preVoters)))
    }

    /// Sets how strictly the cluster's name is checked before the first election. Does nothing if the member already
    /// has log entries.
    func setStartMode(_ mode: ClientRequest.StartCluster.Mode, of server: HostedServer) {
        guard server.core.lastIndex == .zero else { return }
        server.fleet.nameCheck = server.fleet.nameCheck ?? NameCheck()
        server.fleet.nameCheck?.mode = mode
        engine.markDirty(server)
    }

    /// Continues a name check after every node has responded or timed out. `rivals` are the members of other clusters
    /// with the same name, and `silent` are the nodes that did not respond.
    func decideGate(_ attempt: GateAttempt, rivals: [ServerSummary], silent: [Roster.Node]) {
        guard let check = attempt.check else { return }
        let (server, name) = (attempt.server, attempt.server.creation.clusterName)
        if let winner = rivals.first(where: { beats($0, server) }) { return giveUp(server, nameIsHeld(by: winner)) }
        if let rival = rivals.first { return end(attempt, obstacle: nameIsHeld(by: rival)) }
        starts[server.clusterID]?.silent = Set(silent.map(\.name) + unmetPeers).sorted()
        guard !founding.usesCatalogue else {
            let claim = Registration(name: name, cluster: server.clusterID, claimant: identity.id)
            let timeout = check.mode == .chosen ? configuration.readPatience : catalogueTimeout
            return askCatalogue(about: name, after: .claim(claim), for: .claim(attempt), timeout: timeout)
        }
        let size = server.creation.initial.members.count
        let unknown =
            check.mode == .chosen
            ? obstacle(toChosen: name, size: size, silent: silent) ?? awaitFirstCensus(server) : nil
        end(attempt, obstacle: unknown.map { FlotillaError(.clusterNotFormed, $0) })
    }

    /// Completes a name check with the result of claiming the name in the catalogue.
    ///
    /// - Parameter registered: The clusters that have the name after the claim, or `nil` if the catalogue did not
    ///   respond.
    func decideClaim(_ attempt: GateAttempt, registered: [ClusterID]?) {
        guard let check = attempt.check else { return }
        let (server, name) = (attempt.server, attempt.server.creation.clusterName)
        guard let registered else {
            // If the catalogue did not respond, allow the election only if the client specified the cluster's nodes
            // explicitly. The cluster's leader registers the name later.
            return end(
                attempt, obstacle: check.mode == .chosen ? FlotillaError(.clusterNotFormed, doubt(about: name)) : nil)
        }
        guard registered == [server.clusterID] else { return end(attempt, obstacle: nameIsRegistered(name)) }
        server.fleet.registeredEpoch = registrar.epoch
        end(attempt, obstacle: nil)
    }

    private func end(_ attempt: GateAttempt, obstacle: FlotillaError?) {
        guard let check = attempt.check else { return }
        let server = attempt.server
        server.fleet.nameCheck?.attempt = nil
        server.fleet.nameCheck?.obstacle = obstacle
        guard let obstacle else { return engine.passGate(server, electorate: attempt.electorate) }
        server.fleet.nameCheck?.nextAttempt = now + Self.pause
        // Log why the election is blocked, but only when the reason changes. Skip the log message if this node is
        // handling a start request for the cluster, because the client receives the reason in the error response.
        if obstacle != check.obstacle, starts[server.creation.clusterID] == nil {
            log(.firstElectionWaits(server.creation.id, reason: obstacle.message))
        }
    }

    /// Returns whether `server` must abandon its cluster's start because `rival`, a member of another cluster with the
    /// same name, takes precedence.
    ///
    /// An established rival always wins. A rival that has taken part in an election (its term is above zero) wins if
    /// `server` has not, or if the rival has the lower cluster ID. A rival that is not established and is still in term
    /// zero never wins here. If that rival has the higher cluster ID, its own node deletes it in `giveWay(to:from:)`,
    /// unless it is a private store.
    private func beats(_ rival: ServerSummary, _ server: HostedServer) -> Bool {
        if rival.isEstablished { return true }
        return rival.term > .zero && (server.core.term == .zero || rival.cluster < server.creation.clusterID)
    }

    /// Breaks the tie when two clusters start concurrently with the same name. Called when a member of the other
    /// cluster has won its pre-vote and asks this node about the name.
    ///
    /// Abandons the local cluster's start if the other cluster has the lower ID and the local member is not established
    /// and has not taken part in an election. A member in `.private` mode is never abandoned, because single-node
    /// stores may share a name.
    func giveWay(to question: PeerMessage.NameQuestion, from peer: Peer) {
        guard let rival = question.cluster, let server = servers[question.name],
            rival < server.creation.clusterID, !server.isEstablished, server.core.term == .zero,
            server.fleet.nameCheck?.mode != .private
        else { return }
        giveUp(
            server,
            FlotillaError(.clusterExists, "node \(peer.name) is starting another cluster named \(question.name)"))
    }

    /// Returns the error for a new cluster whose name is already used by `holder`, a member of another cluster.
    func nameIsHeld(by holder: ServerSummary) -> FlotillaError {
        if holder.isStaged {
            return FlotillaError(
                .clusterExists, "node \(holder.node) is restoring another cluster named \(holder.name)")
        }
        let command = "(\(command: "flotilla server delete \(holder.id)"))"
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
