import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Membership changes while a cluster runs.
extension Kernel {
    /// The members of a cluster as this node's server knows them.
    package struct Membership: Sendable {
        /// The server of this node.
        package var server: ServerUID
        /// The configuration in force, committed or not.
        package var configuration: ClusterConfiguration
        /// The index of its entry in the log.
        package var configurationIndex: LogIndex
        /// The log is known to be committed through this index.
        package var commitIndex: LogIndex
        /// Whether the server of this node was removed from the cluster, as far as it knows.
        package var isRemoved: Bool

        /// Whether the configuration in force is committed.
        package var isCommitted: Bool { configurationIndex <= commitIndex }
    }

    /// The members of a cluster; `nil` if this node has no running server of it.
    package func membership(of cluster: ClusterName) -> Membership? {
        servers[cluster].map { server in
            Membership(
                server: server.uid, configuration: server.core.configuration,
                configurationIndex: server.core.configurationIndex, commitIndex: server.core.commitIndex,
                isRemoved: server.core.isRemoved)
        }
    }

    /// Adds a member, or gives an existing one another role. Only the leader's node can do that. For a new voter it
    /// must be connected with the member's node; for others it is enough to have heard of it.
    ///
    /// The change is certain once the returned index is committed. The member itself is started when its node can be
    /// reached, which may be later.
    ///
    /// - Parameter role: the leader sets the target of a promotable member.
    /// - Returns: the identity of the member's storage, and the index of the new configuration.
    package func addMember(
        to cluster: ClusterName, on node: NodeName, role: MemberRole
    ) -> Result<(server: ServerUID, index: LogIndex), FlotillaError> {
        do throws(FlotillaError) {
            return .success(try addMember(on: node, role: role, by: try server(of: cluster)))
        } catch {
            return .failure(error)
        }
    }

    /// - Parameter amend: changes the intent. By default the cluster is pinned, since somebody has chosen a node.
    func addMember(
        on node: NodeName, role: MemberRole, by leader: HostedServer, mayUseReserve: Bool = true,
        amend: (inout ClusterConfiguration) -> Void = { $0.pin() }
    ) throws(FlotillaError) -> (server: ServerUID, index: LogIndex) {
        try checkPermission(leader)
        let (nodeID, address) = try findConnectedNode(node)
        let id = ServerID(cluster: leader.creation.clusterName, node: node)
        let known = leader.core.configuration.members.first { $0.id == id && $0.nodeID == nodeID }
        if let obstacle = eligibility(for: .addition, in: leader).verdict(on: facts(about: nodeID, named: node))
            .obstacle
        {
            // An existing member only gets another role, for which it must be able to apply the log.
            if case .oldMachine = obstacle { throw obstacle.error(on: node) }
            if known == nil { throw obstacle.error(on: node) }
        }
        guard role != .voter || nodeID == identity.id || peersByID[nodeID]?.isUp == true else {
            throw FlotillaError(.unreachable, "node \(node) is not connected, so no voter is added there")
        }
        // The fleet may have added this learner already. In a pinned cluster it waits for no second one.
        if let known, known.isPromotable, role != .nonVoter, leader.core.configuration.isManaged {
            return (known.uid, try change(nil, by: leader, amend: amend))
        }
        // A vote counts at once, whether the member runs or not. So a new voter gets its vote only when it has the log:
        // otherwise one that its node refuses, or that lags, could cost the cluster its majority.
        if role == .voter, let known, case .promotable = known.role {
            return (known.uid, leader.core.configurationIndex)
        }
        if let known, known.isVoter, role != .voter { try checkMajority(of: leader, without: known) }
        let first: MemberRole = role == .voter && known?.isVoter != true ? .promotable(target: .zero) : role
        let member = Member(
            id: id, uid: known?.uid ?? .random(using: &random), nodeID: nodeID, address: address, role: first)
        let index = try change(.add(member), by: leader, amend: amend)
        if known == nil { leader.healingState?.beginCopy(to: member.uid, mayUseReserve: mayUseReserve, at: now) }
        // The request must reach the node before the first entries do.
        if known == nil, let peer = peersByID[nodeID], peer.isUp { invite(member.uid, of: leader, on: peer) }
        return (member.uid, index)
    }

    /// Removes a member. Only the leader's node can do that. A leader that is removed hands over its leadership once
    /// the change is committed. The removed member's files stay on its node.
    ///
    /// - Returns: the index of the new configuration.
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

    /// Throws if no majority of the remaining voters is up without a member. The change would be in force at once. It
    /// could never be committed, nor be undone, since no leader could be elected.
    func checkMajority(of leader: HostedServer, without member: Member) throws(FlotillaError) {
        if let refusal = missingMajority(of: leader, without: member) { throw refusal }
    }

    /// Why a voter must keep its vote for now; `nil` if a majority of the other voters is up.
    func missingMajority(of leader: HostedServer, without member: Member) -> FlotillaError? {
        let rest = leader.core.configuration.removing(member.uid)
        let down = rest.voters.filter { $0.uid != leader.uid && !leader.core.isUp($0.uid) }
        guard rest.seats > 0, !rest.hasMajority(where: { !down.map(\.uid).contains($0) }) else { return nil }
        return noMajority(of: leader, without: member, silent: down)
    }

    /// - Parameter silent: the other voters that are down or write nothing to their disks.
    func noMajority(of leader: HostedServer, without member: Member, silent: [Member]) -> FlotillaError {
        let names = silent.map(\.id.description).joined(separator: ", ")
        return FlotillaError(
            .clusterChangeNotPermitted,
            """
            without the vote of \(member.id) no majority of \(leader.creation.clusterName) would be up: \(names) can't \
            be reached, or can't write to disk, and must recover or be removed first
            """)
    }

    /// Why a client must force a shrink to this server. The client may reach fewer nodes than the server does.
    func refusalToShrink(to server: HostedServer) -> FlotillaError? {
        guard server.failure == nil, server.core.endIndex == nil, !server.core.isRemoved,
            server.core.configuration.voters.contains(where: { $0.uid != server.uid })
        else { return nil }
        let leader = server.core.role == .leader ? nil : knownLeader(of: server)
        guard leader != nil || server.core.seesMajority else { return nil }
        let sign = leader.map { "follows the leader \($0)" } ?? "is connected to a majority"
        return FlotillaError(.refused, "nothing was done: \(server.creation.id) \(sign). To shrink anyway, add --force")
    }

    /// Makes this node's server the only member of its cluster, for when the majority is lost for good. Entries that
    /// only the lost members had are lost too.
    ///
    /// - Returns: the index of the new configuration.
    package func shrink(_ cluster: ClusterName) throws(FlotillaError) -> LogIndex {
        let server = try self.server(of: cluster)
        if let failure = server.failure { throw halted(server, failure) }
        // Only a restore makes a cluster in which nobody votes.
        let members = server.core.configuration.members
        guard members.isEmpty || members.contains(where: \.isVoter) else {
            throw FlotillaError(
                .invalidArgument,
                "\(server.creation.id) has only a part of a restored state: delete it, and restore the cluster again")
        }
        guard server.log.incoming == nil, !hasUncancellableJob(server) else {
            throw FlotillaError(.busy, "\(server.creation.id) is installing a snapshot from another member")
        }
        let known = server.core.configuration.member(server.uid)
        let member = Member(
            id: server.creation.id, uid: server.uid, nodeID: identity.id, address: known?.address ?? identity.address)
        let before = server.core.possibleConfigurations
        var actions = acquireScratch()
        let result = server.core.shrink(to: member, now: now, actions: &actions)
        perform(&actions, for: server)
        refreshMembers(of: server)
        updateRemovalStatus(of: server)
        markDirty(server)
        switch result {
        case .success(let index):
            let others = Self.leftBehind(by: server.core.configuration, before, of: server.creation.clusterID)
            server.leftBehind += others.filter { !server.leftBehind.contains($0) }
            server.isShrinkPending = !server.leftBehind.isEmpty
            return index
        case .failure(let refusal): throw error(for: refusal, by: server)
        }
    }

    private func server(of cluster: ClusterName) throws(FlotillaError) -> HostedServer {
        if let server = servers[cluster] { return server }
        if let server = stopped[cluster] {
            throw FlotillaError(.unknownServer, "\(server.creation.id) is stopped: start it first")
        }
        guard !lost.values.contains(where: { $0.creation?.clusterName == cluster }) else {
            throw FlotillaError(.halted, "the member of \(cluster) on node \(identity.name) is in the lost state")
        }
        throw FlotillaError(.unknownCluster, "node \(identity.name) has no member of cluster \(cluster)")
    }

    /// Throws if a server can't change the members now. Called before the checks of the change itself, whose errors
    /// only a leader should give.
    func checkPermission(_ server: HostedServer) throws(FlotillaError) {
        if let refusal = server.core.membershipRefusal { throw error(for: refusal, by: server) }
    }

    // MARK: For clients

    /// Makes a change that a client wants.
    ///
    /// - Parameter waits: whether the client gets its answer once the change is committed, and not as soon as it is in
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
            guard waits else { return respond(.memberChanged(changed), to: ticket) }
            let isForVote = if case .add(_, .voter) = change { true } else { false }
            let awaited = AwaitedChange(change: changed, isForVote: isForVote, isNew: before.member(member) == nil)
            wait(ticket, for: awaited, in: &server.changeWaiters)
        } catch {
            guard error.code == .unknownMember || error.code == .alreadyMember else {
                return respond(.error(error), to: ticket)
            }
            // Clients take these for success, and may delete the member then. But a newer leader may have changed the members.
            respondOnceConfirmed(server, to: ticket.link, correlation: ticket.correlation, needsMachine: false) { _ in
                .error(error)
            }
        }
    }

    /// Appends a new configuration to a leader's log.
    ///
    /// - Returns: its index.
    func change(
        _ change: MembershipChange?, by server: HostedServer, amend: (inout ClusterConfiguration) -> Void = { _ in }
    ) throws(FlotillaError) -> LogIndex {
        var actions = acquireScratch()
        let result = server.core.changeMembership(change, now: now, actions: &actions, amend: amend)
        perform(&actions, for: server)
        markDirty(server)
        switch result {
        case .success(let index):
            // After a change, refusals by the members' nodes are logged again.
            server.loggedRefusals.removeAll()
            return index
        case .failure(let refusal): throw error(for: refusal, by: server)
        }
    }

    private func error(for refusal: MembershipRefusal, by server: HostedServer) -> FlotillaError {
        let name = server.creation.clusterName
        switch refusal {
        case .notLeader: return notLeader(server)
        case .notPermitted:
            return FlotillaError(
                .clusterChangeNotPermitted,
                "the members of \(name) can't be changed yet: \(reasonToWait(of: server)); try again")
        case .ending: return beingDeleted(server)
        case .alreadyMember: return FlotillaError(.alreadyMember, "\(name) has this member already")
        case .notMember: return FlotillaError(.unknownMember, "\(name) has no such member")
        case .lastVoter: return FlotillaError(.invalidArgument, "\(name) would be left without a voter")
        case .tooManyMembers:
            return FlotillaError(.invalidArgument, "\(name) has \(Limits.members) members, which is the limit")
        }
    }

    /// Why a leader may not change the members at the moment.
    private func reasonToWait(of leader: HostedServer) -> String {
        if leader.core.configurationIndex > leader.core.commitIndex { return "another change is not committed" }
        if !leader.core.readyToServe { return "the leader has just been elected" }
        return "the leader is handing over to another member"
    }

    // MARK: Invitations

    /// Asks a node to start a member that it does not have. The node decides whether it may.
    func invite(_ uid: ServerUID, of server: HostedServer, on peer: Peer) {
        guard !server.lostMembers.contains(uid), let request = invitation(for: uid, by: server),
            !isBeingReplaced(uid, in: server)
        else { return }
        // The member has acknowledged entries, and may have lost them since. It must not vote again with an empty log.
        if server.core.role == .leader, server.core.peerOverview.contains(where: { $0.uid == uid && $0.match > .zero })
        {
            logRefusal(
                of: server, on: peer, reason: "the member was stopped or deleted, or its data is unreadable or lost")
            // If the node has deleted the member, it answers any message for it by saying so, and the member is
            // replaced.
            return send(.readRound(ReadRound(term: server.core.term, round: 0)), from: server, to: uid)
        }
        send(.startServer(request), to: peer)
    }

    /// Logs why a node refuses to host a member. The node is asked every second, so the same reason is logged once.
    func logRefusal(of server: HostedServer, on peer: Peer, reason: String) {
        guard server.loggedRefusals.updateValue(reason, forKey: peer.name) != reason else { return }
        output.events.append(.memberRefused(server.creation.clusterName, peer.name, reason: reason))
    }

    /// Whether a member replaces another one on its node, and that change is not committed yet. The node deletes the
    /// old member for the new one, so the removal must be final first: the old member's disk may be readable again in a
    /// moment.
    private func isBeingReplaced(_ uid: ServerUID, in server: HostedServer) -> Bool {
        guard let member = server.core.configuration.member(uid) else { return false }
        return server.core.committedConfiguration.members.contains { $0.nodeID == member.nodeID && $0.uid != uid }
    }

    /// The request that asks a member's node to start it; `nil` if it is not for this server to ask.
    ///
    /// Any member may ask for the first members of the cluster. For members that joined later the leader asks, since
    /// its configuration is never outdated. While no leader is known any member may, since an election may lack just
    /// that vote.
    private func invitation(for uid: ServerUID, by server: HostedServer) -> PeerMessage.StartServer? {
        guard let member = server.core.configuration.member(uid) else { return nil }
        if server.creation.initial.member(uid) != nil { return startRequest(for: server.creation) }
        let isLeader = server.core.role == .leader
        guard isLeader || server.core.leader == nil else { return nil }
        var joining = PeerMessage.StartServer.Joining(member: member, term: isLeader ? server.core.term : .zero)
        joining.history = History(of: server.core).id
        if !member.isVoter {
            joining.size = size(of: server)
            joining.mayUseReserve = server.healingState?.mayUseReserve(uid) ?? true
        }
        return startRequest(for: server.creation, joining: joining)
    }
}
