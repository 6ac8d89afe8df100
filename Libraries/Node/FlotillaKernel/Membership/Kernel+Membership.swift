import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Changes the membership of running clusters.
extension Kernel {
    /// A cluster's membership, as known to the cluster's member on this node.
    package struct Membership: Sendable {
        /// The UID of the cluster's member on this node.
        package var server: ServerUID
        /// The configuration in effect, which may be uncommitted.
        package var configuration: ClusterConfiguration
        /// The log index of the entry that contains `configuration`.
        package var configurationIndex: LogIndex
        /// The commit index that the member on this node knows.
        package var commitIndex: LogIndex
        /// Whether the member on this node knows that it was removed from the cluster.
        package var isRemoved: Bool

        /// Whether the configuration in force is committed.
        package var isCommitted: Bool { configurationIndex <= commitIndex }
    }

    /// Returns the membership of `cluster`, or `nil` if this node has no running member of the cluster.
    package func membership(of cluster: ClusterName) -> Membership? {
        servers[cluster].map { server in
            Membership(
                server: server.uid, configuration: server.core.configuration,
                configurationIndex: server.core.configurationIndex, commitIndex: server.core.commitIndex,
                isRemoved: server.core.isRemoved)
        }
    }

    /// Adds a member, or changes the role of an existing member. This node must host the cluster's leader. To add a
    /// voter, this node must be connected to `node`. For other roles, `node` only needs to be known.
    ///
    /// The change is final when the returned index is committed. The new member is started when its node is reachable,
    /// which may be later.
    ///
    /// - Parameter role: The member's role. For a promotable member, the leader sets the target index.
    /// - Returns: The member's UID, and the log index of the new configuration.
    package func addMember(
        to cluster: ClusterName, on node: NodeName, role: MemberRole
    ) -> Result<(server: ServerUID, index: LogIndex), FlotillaError> {
        do throws(FlotillaError) {
            return .success(try addMember(on: node, role: role, by: try server(of: cluster)))
        } catch {
            return .failure(error)
        }
    }

    /// Makes `leader` add a member on `node`, or change the role of the existing member on that node.
    ///
    /// - Parameter amend: Modifies the placement settings in the new configuration. The default pins the cluster,
    ///   because the caller has chosen a node explicitly.
    func addMember(
        on node: NodeName, role: MemberRole, by leader: HostedServer, share: Eligibility.Share = .reserve,
        amend: (inout ClusterConfiguration) -> Void = { $0.pin() }
    ) throws(FlotillaError) -> (server: ServerUID, index: LogIndex) {
        try checkPermission(leader)
        let (nodeID, address) = try findConnectedNode(node)
        let id = ServerID(cluster: leader.creation.clusterName, node: node)
        let known = leader.core.configuration.members.first { $0.id == id && $0.nodeID == nodeID }
        if let obstacle = eligibility(for: .addition, in: leader).verdict(on: facts(about: nodeID, named: node))
            .obstacle
        {
            // An existing member only changes its role, so the only relevant obstacle is a state machine that is too
            // old to apply the log.
            if case .oldMachine = obstacle { throw obstacle.error(on: node) }
            if known == nil { throw obstacle.error(on: node) }
        }
        guard role != .voter || nodeID == identity.id || peersByID[nodeID]?.isUp == true else {
            throw FlotillaError(.unreachable, "node \(node) is not connected, so no voter is added there")
        }
        // Healing may already have added this member as a non-voter that awaits promotion. In that case only pin the
        // cluster. A managed cluster may promote members only in pairs, whereas a pinned cluster promotes this member
        // without waiting for a second non-voter.
        if let known, known.isPromotable, role != .nonVoter, leader.core.configuration.isManaged {
            return (known.uid, try change(nil, by: leader, amend: amend))
        }
        // A voter counts towards the majority immediately, even if it is not running. A new voter is therefore promoted
        // only after it has caught up. Otherwise a member that lags or is rejected by its node could cost the cluster
        // its majority.
        if role == .voter, let known, case .promotable = known.role {
            return (known.uid, leader.core.configurationIndex)
        }
        if let known, known.isVoter, role != .voter { try checkMajority(of: leader, without: known) }
        let first: MemberRole = role == .voter && known?.isVoter != true ? .promotable(target: .zero) : role
        let member = Member(
            id: id, uid: known?.uid ?? .random(using: &random), nodeID: nodeID, address: address, role: first)
        let index = try change(.add(member), by: leader, amend: amend)
        if known == nil { leader.fleet.healingState?.beginCopy(to: member.uid, share: share, at: now) }
        // Send the start request now, so that it reaches the new member's node before the first entries do.
        if known == nil, let peer = peersByID[nodeID], peer.isUp { invite(member.uid, of: leader, on: peer) }
        return (member.uid, index)
    }

    /// Removes a member. This node must host the cluster's leader. A leader that removes itself transfers leadership
    /// when the change is committed. The removed member's files stay on its node.
    ///
    /// - Returns: The log index of the new configuration.
    package func removeMember(_ server: ServerID, from cluster: ClusterName) -> Result<LogIndex, FlotillaError> {
        do throws(FlotillaError) {
            return .success(try removeMember(server, by: try self.server(of: cluster)).index)
        } catch {
            return .failure(error)
        }
    }

    private func removeMember(
        _ id: ServerID, by leader: HostedServer
    ) throws(FlotillaError) -> (server: ServerUID, index: LogIndex) {
        try checkPermission(leader)
        guard let member = leader.core.configuration.members.first(where: { $0.id == id }) else {
            throw FlotillaError(.unknownMember, "\(leader.creation.clusterName) has no member \(id)")
        }
        if member.isVoter { try checkMajority(of: leader, without: member) }
        return (member.uid, try change(.remove(member.uid), by: leader) { $0.pin() })
    }

    /// Throws unless a majority of the voters that remain without `member` is up. Without that majority, the removal
    /// would take effect immediately, but could never be committed or undone, because no leader could be elected.
    func checkMajority(of leader: HostedServer, without member: Member) throws(FlotillaError) {
        if let refusal = missingMajority(of: leader, without: member) { throw refusal }
    }

    /// Returns the error that prevents removing or demoting the voter `member`, or `nil` if a majority of the other
    /// voters is up.
    func missingMajority(of leader: HostedServer, without member: Member) -> FlotillaError? {
        let rest = leader.core.configuration.removing(member.uid)
        let down = rest.voters.filter { $0.uid != leader.uid && !leader.core.isUp($0.uid) }
        guard rest.seats > 0, !rest.hasMajority(where: { !down.map(\.uid).contains($0) }) else { return nil }
        return noMajority(of: leader, without: member, silent: down)
    }

    /// Returns the error for a change that would leave the cluster without a working majority.
    ///
    /// - Parameter silent: The other voters that are down or are not writing to their disks.
    func noMajority(of leader: HostedServer, without member: Member, silent: [Member]) -> FlotillaError {
        let names = silent.map(\.id.description).joined(separator: ", ")
        return FlotillaError(
            .clusterChangeNotPermitted,
            """
            without the vote of \(member.id) no majority of \(leader.creation.clusterName) would be up: \(names) can't \
            be reached, or can't write to disk, and must recover or be removed first
            """)
    }

    /// Returns an error if a shrink to `server` appears unnecessary because the member has a leader or reaches a
    /// majority. The client must then force the shrink. The node performs this check because the client may reach fewer
    /// nodes than the member does.
    func refusalToShrink(to server: HostedServer) -> FlotillaError? {
        guard server.failure == nil, server.core.endIndex == nil, !server.core.isRemoved,
            server.core.configuration.voters.contains(where: { $0.uid != server.uid })
        else { return nil }
        let leader = server.core.role == .leader ? nil : engine.knownLeader(of: server)
        guard leader != nil || server.core.seesMajority else { return nil }
        let sign = leader.map { "follows the leader \($0)" } ?? "is connected to a majority"
        return FlotillaError(.refused, "nothing was done: \(server.creation.id) \(sign). To shrink anyway, add --force")
    }

    /// Makes this node's member the only member of `cluster`, to recover from the permanent loss of a majority. Entries
    /// that only the other members had are lost.
    ///
    /// - Returns: The log index of the new configuration.
    package func shrink(_ cluster: ClusterName) throws(FlotillaError) -> LogIndex {
        let server = try self.server(of: cluster)
        if let failure = server.failure { throw engine.halted(server, failure) }
        if server.isFrozen { throw engine.frozen(server) }
        guard server.log.incoming == nil, !engine.hasUncancellableJob(server) else {
            throw FlotillaError(.busy, "\(server.creation.id) is installing a snapshot from another member")
        }
        let known = server.core.configuration.member(server.uid)
        let member = Member(
            id: server.creation.id, uid: server.uid, nodeID: identity.id, address: known?.address ?? identity.address)
        let before = server.core.possibleConfigurations
        switch engine.shrink(server, to: member) {
        case .success(let index):
            let others = Self.excluded(by: server.core.configuration, before, of: server.creation.clusterID)
            server.fleet.excluded += others.filter { !server.fleet.excluded.contains($0) }
            server.fleet.isShrinkPending = !server.fleet.excluded.isEmpty
            return index
        case .failure(let refusal): throw error(for: refusal, by: server)
        }
    }

    private func server(of cluster: ClusterName) throws(FlotillaError) -> HostedServer {
        if let server = servers[cluster] { return server }
        if let server = servers[stopped: cluster] {
            throw FlotillaError(.unknownServer, "\(server.creation.id) is stopped: start it first")
        }
        guard !servers.hasLost(named: cluster) else {
            throw FlotillaError(.halted, "the member of \(cluster) on node \(identity.name) is in the lost state")
        }
        throw FlotillaError(.unknownCluster, "node \(identity.name) has no member of cluster \(cluster)")
    }

    /// Throws if `server` cannot change the membership now, for example because it is not leader. Call this method
    /// before validating the change itself, because only a leader should report those validation errors.
    func checkPermission(_ server: HostedServer) throws(FlotillaError) {
        if let refusal = server.core.membershipRefusal { throw error(for: refusal, by: server) }
    }

    // MARK: For clients

    /// Makes a membership change that a client has requested, and responds to the client.
    ///
    /// - Parameter waits: Whether to respond when the change is committed, instead of when the change is appended to
    ///   the log.
    func makeChange(_ change: MemberChange, of server: HostedServer, waits: Bool, _ ticket: RequestTicket) {
        do throws(FlotillaError) {
            let before = server.core.configuration
            let (member, index) =
                switch change {
                case .add(let node, let role): try addMember(on: node, role: role, by: server)
                case .remove(let id): try removeMember(id, by: server)
                case .move(let uid, let node): try moveMember(uid, to: node, by: server)
                }
            let changed = MemberChanged(
                member: member, index: index, term: server.core.term, leader: server.creation.id)
            guard waits else { return engine.respond(.memberChanged(changed), to: ticket) }
            let isForVote = if case .add(_, .voter) = change { true } else { false }
            let awaited = AwaitedChange(change: changed, isForVote: isForVote, isNew: before.member(member) == nil)
            engine.wait(ticket, for: awaited, in: &server.fleet.changeWaiters)
        } catch {
            guard error.code == .unknownMember || error.code == .alreadyMember else {
                return engine.respond(.error(error), to: ticket)
            }
            // Confirm leadership before returning `unknownMember` or `alreadyMember`, because a newer leader may have
            // changed the membership. Clients treat these errors as success, and may then delete the member.
            engine.respondOnceConfirmed(server, to: ticket.link, correlation: ticket.correlation, needsMachine: false) {
                _ in
                .error(error)
            }
        }
    }

    /// Appends a new configuration to the Raft log of the leader `server`.
    ///
    /// - Returns: The log index of the new configuration.
    func change(
        _ change: MembershipChange?, by server: HostedServer, amend: (inout ClusterConfiguration) -> Void = { _ in }
    ) throws(FlotillaError) -> LogIndex {
        switch engine.changeMembership(change, by: server, amend: amend) {
        case .success(let index):
            // Forget which rejections were logged, so that a node that rejects its member is logged again after the
            // change.
            server.fleet.loggedRefusals.removeAll()
            return index
        case .failure(let refusal): throw error(for: refusal, by: server)
        }
    }

    private func error(for refusal: MembershipRefusal, by server: HostedServer) -> FlotillaError {
        let name = server.creation.clusterName
        switch refusal {
        case .notLeader: return engine.notLeader(server)
        case .notPermitted:
            return FlotillaError(
                .clusterChangeNotPermitted,
                "the members of \(name) can't be changed yet: \(reasonToWait(of: server)); try again")
        case .ending: return engine.beingDeleted(server)
        case .alreadyMember: return FlotillaError(.alreadyMember, "\(name) has this member already")
        case .notMember: return FlotillaError(.unknownMember, "\(name) has no such member")
        case .lastVoter: return FlotillaError(.invalidArgument, "\(name) would be left without a voter")
        case .tooManyMembers:
            return FlotillaError(.invalidArgument, "\(name) has \(Limits.members) members, which is the limit")
        }
    }

    /// Returns a description of why `leader` may not change the membership at present.
    private func reasonToWait(of leader: HostedServer) -> String {
        if leader.core.configurationIndex > leader.core.commitIndex { return "another change is not committed" }
        if !leader.core.readyToServe { return "the leader has just been elected" }
        return "the leader is handing over to another member"
    }

    // MARK: Invitations

    /// Asks `peer` to start the member `uid`, which is missing on that node. The peer decides whether it may start the
    /// member.
    func invite(_ uid: ServerUID, of server: HostedServer, on peer: Peer) {
        guard !server.fleet.unusable.lost.contains(uid), let request = invitation(for: uid, by: server),
            !isBeingReplaced(uid, in: server)
        else { return }
        // Do not recreate a member that has acknowledged entries. The member may have lost those entries, and must not
        // vote with an empty log.
        if server.core.role == .leader, server.core.peerOverview.contains(where: { $0.uid == uid && $0.match > .zero })
        {
            logRefusal(
                of: server, on: peer, reason: "the member was stopped or deleted, or its data is unreadable or lost")
            // Send an arbitrary message to the member. If the node has deleted the member, its response reports the
            // deletion, and the leader then replaces the member.
            return engine.send(.readRound(ReadRound(term: server.core.term, round: 0)), from: server, to: uid)
        }
        engine.send(.startServer(request), to: peer)
    }

    /// Logs why `peer` rejects its member of the cluster. A repeated reason is logged only once, because the peer is
    /// asked every second.
    func logRefusal(of server: HostedServer, on peer: Peer, reason: String) {
        guard server.fleet.loggedRefusals.updateValue(reason, forKey: peer.name) != reason else { return }
        log(.memberRefused(server.creation.clusterName, peer.name, reason: reason))
    }

    /// Returns whether the member `uid` replaces another member on the same node in a change that is not committed yet.
    /// The node deletes the old member when it starts the new member, so the removal must be committed first: the old
    /// member's files may become readable again at any moment.
    private func isBeingReplaced(_ uid: ServerUID, in server: HostedServer) -> Bool {
        guard let member = server.core.configuration.member(uid) else { return false }
        return server.core.committedConfiguration.members.contains { $0.nodeID == member.nodeID && $0.uid != uid }
    }

    /// Returns the request that asks a node to start the member `uid`, or `nil` if `server` may not send that request.
    ///
    /// Any member may request the start of the cluster's initial members. For members that joined later, only the
    /// leader may do so, because the leader's configuration is never outdated. While no leader is known, any member may
    /// send the request, because an election may need the missing member's vote.
    private func invitation(for uid: ServerUID, by server: HostedServer) -> PeerMessage.StartServer? {
        guard let member = server.core.configuration.member(uid) else { return nil }
        if server.creation.initial.member(uid) != nil { return startRequest(for: server.creation) }
        let isLeader = server.core.role == .leader
        guard isLeader || server.core.leader == nil else { return nil }
        var joining = PeerMessage.StartServer.Joining(member: member, term: isLeader ? server.core.term : .zero)
        joining.history = History(of: server.core).id
        if !member.isVoter {
            joining.size = engine.size(of: server)
            let share = server.fleet.healingState?.share(of: uid) ?? .reserve
            (joining.mayUseReserve, joining.isOptional) = (share == .reserve, share == .optional)
        }
        return startRequest(for: server.creation, joining: joining)
    }
}
