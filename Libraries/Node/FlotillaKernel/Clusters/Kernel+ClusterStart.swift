import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Creates clusters. The node that receives the client's request is the coordinator.
///
/// The coordinator generates the member IDs, sends the same configuration to every member's node, triggers an election
/// once a majority is running, and responds once the first entry is committed. `checkGate` verifies during the election
/// that the name is unique.
extension Kernel {
    // MARK: Requests

    /// Handles a client's request to create a cluster, with this node as the coordinator.
    func start(_ request: ClientRequest.StartCluster, ticket: RequestTicket) {
        // A private (single-node) store on a node without configured peers creates no fleet, so it need not wait for an
        // existing fleet.
        if request.effectiveMode == .private, configuredPeers.isEmpty { return awaitNodes(of: request, ticket) }
        whenFleetIsKnown(ticket) { $0.awaitNodes(of: request, ticket) }
    }

    private func awaitNodes(of request: ClientRequest.StartCluster, _ ticket: RequestTicket) {
        let timeout = min(Self.timeoutWithNewNodes, (ticket.deadline - now) / 2)
        startOrWait(WaitingStart(request: request, ticket: ticket, limit: now + timeout))
    }

    /// How long a cluster start waits for a node that has never connected, or that is about to upgrade to the fleet's
    /// format level.
    private static let timeoutWithNewNodes = Duration.seconds(2)

    /// Proceeds with the delayed cluster starts whose nodes are now ready, or that have waited long enough.
    func retryWaitingStarts() {
        let waiting = waitingStarts
        waitingStarts = []
        for start in waiting where engine.links[start.ticket.link] != nil { startOrWait(start) }
    }

    private func startOrWait(_ start: WaitingStart) {
        let (unmet, level) = (unmetPeers, fleetLevel)
        let isEarly = start.request.nodes.contains { name in
            // Ignore the error for an unknown node here, because `startNow` reports it later.
            let row = (try? findNode(name)).flatMap { roster[$0.0] }
            return unmet.contains(name)
                || engine.isUp(name)
                    && row.map { $0.zone != nil && FormatRules($0.level).needsUpgrade(to: level) } ?? false
        }
        guard isEarly, now < start.limit, !rosterBook.isOutOfSpace else {
            return startNow(start.request, ticket: start.ticket)
        }
        waitingStarts.append(start)
    }

    private func startNow(_ request: ClientRequest.StartCluster, ticket: RequestTicket) {
        let mode = request.effectiveMode
        if let running = starts[request.cluster] {
            starts[request.cluster]?.tickets = running.tickets + [ticket]
            return
        }
        do throws(FlotillaError) {
            if let existing = servers[request.cluster] ?? unansweredServer(of: request) {
                let cluster = existing.creation.clusterID
                guard starts[cluster] == nil else {
                    starts[cluster]?.tickets.append(ticket)
                    return
                }
                setStartMode(mode, of: existing)
                return resumeStart(of: existing, ticket: ticket)
            }
            if let existing = servers[stopped: request.cluster] {
                throw FlotillaError(.clusterExists, "\(existing.creation.id) was stopped, and not started again")
            }
            let start = ClusterStart(request: try plan(request, mode), tickets: [ticket], deadline: ticket.deadline)
            starts[request.cluster] = start
            begin(start, mode)
        } catch {
            engine.respond(.error(error), to: ticket)
        }
    }

    /// Returns the local member of a cluster that an equivalent earlier request created under a different cluster ID,
    /// provided that the earlier request timed out and the cluster is still unused.
    private func unansweredServer(of request: ClientRequest.StartCluster) -> HostedServer? {
        guard let server = servers[request.name], server.fleet.isStartUnanswered,
            server.creation.machine == request.machine,
            server.creation.machineConfiguration == request.machineConfiguration,
            Set(server.creation.initial.members.map(\.id.node)) == Set(request.nodes), isUnused(server)
        else { return nil }
        return server
    }

    /// Returns whether the member's log contains only the no-op entries that new leaders append.
    private func isUnused(_ server: HostedServer) -> Bool {
        var index = LogIndex(1)
        while index <= server.core.lastIndex {
            let kind = server.table.entry(at: index)?.withUnsafeReadableBytes { bytes in
                bytes.baseAddress.flatMap { EntryHeader.loadTrusted(from: $0) }?.kind
            }
            guard kind == .noop else { return false }
            index = index.next
        }
        return true
    }

    /// Handles a start request for a cluster that already exists on this node. This happens when a client retries after
    /// the first attempt has finished, or after this node has restarted.
    private func resumeStart(of server: HostedServer, ticket: RequestTicket) {
        var start = ClusterStart(
            request: startRequest(for: server.creation), tickets: [ticket], deadline: ticket.deadline)
        start.isResumed = true
        for member in start.members where member.nodeID == identity.id || server.core.isUp(member.uid) {
            start.started.insert(member.nodeID)
        }
        starts[server.creation.clusterID] = start
        finishStartIfLed(server)
        progress(server.creation.clusterID)
    }

    /// Validates a start request as far as possible without asking other nodes, generates the member IDs, and returns
    /// the message for the members' nodes.
    private func plan(
        _ request: ClientRequest.StartCluster, _ mode: ClientRequest.StartCluster.Mode
    ) throws(FlotillaError) -> PeerMessage.StartServer {
        guard request.cluster != .none, !request.nodes.isEmpty, Set(request.nodes).count == request.nodes.count else {
            throw FlotillaError(.invalidArgument, "a cluster needs a cluster ID and members on different nodes")
        }
        guard request.nodes.contains(identity.name) else {
            let names = request.nodes.map(\.description).joined(separator: ", ")
            throw FlotillaError(
                .unknownMember,
                "node \(identity.name) is not in the member list: ask one of \(names) to start the cluster")
        }
        if let duplicate = servers[runningOrStopped: request.name] { throw nameIsTaken(by: duplicate) }
        // Do not check whether the fleet has accepted the node's data directory for a private (single-node) store,
        // because `Store.join` needs such a store even on a node whose data directory was replaced.
        if mode != .private { try checkDisks(of: request) }
        var nodes: [(name: NodeName, id: NodeID, address: NodeAddress)] = []
        for name in request.nodes {
            let (id, address) = try findNode(name, orPlaceholder: true)
            nodes.append((name, id, address))
        }
        if 2 * nodes.count(where: \.id.isPlaceholder) >= nodes.count, let unmet = nodes.first(where: \.id.isPlaceholder)
        {
            throw neverMet(unmet.name)
        }
        for node in nodes where !node.id.isPlaceholder {
            try Eligibility(for: .addition).check(facts(about: node.id, named: node.name))
        }
        let members = nodes.map { node in
            Member(
                id: ServerID(cluster: request.name, node: node.name),
                uid: Self.uid(in: request.cluster, of: nodes.map(\.id), on: node.id), nodeID: node.id,
                address: node.address)
        }
        var initial = firstConfiguration(of: members)
        if mode == .private {
            initial.intent = nil
        } else if mode == .chosen, initial.intent != nil {
            initial.intent = request.intent ?? Intent(voters: members.count, isManaged: true)
        }
        return PeerMessage.StartServer(
            cluster: request.cluster, name: request.name, machine: request.machine,
            machineConfiguration: request.machineConfiguration, initial: initial,
            createdAt: .max)
    }

    /// Returns the initial configuration of a new cluster, at the highest format level that all of its nodes have
    /// adopted.
    func firstConfiguration(of members: [Member]) -> ClusterConfiguration {
        var configuration = ClusterConfiguration(members: members)
        configuration.formatLevel = FormatRules.commonLevel(of: members, in: roster)
        configuration.pin()
        return configuration
    }

    /// Derives the ID of an initial member from the cluster ID, the list of nodes and the member's own node.
    ///
    /// The derivation is deterministic, so a client whose coordinator has failed can send the same request to another
    /// node, which then starts the same cluster rather than a second cluster. A different list of nodes yields
    /// different IDs for all members.
    private static func uid(in cluster: ClusterID, of nodes: [NodeID], on node: NodeID) -> ServerUID {
        let words = [cluster.high, cluster.low] + (nodes + [node]).flatMap { [$0.high, $0.low] }
        func word(_ start: UInt64) -> UInt64 {
            words.reduce(start) { hash, word in
                var generator = SplitMix64(seed: hash ^ word)
                return generator.next()
            }
        }
        return ServerUID(high: word(0), low: word(1))
    }

    /// Throws if so many of the requested nodes are candidates (nodes running on a data directory that the fleet has
    /// not accepted) that no majority can start, or if this node is a candidate. A candidate's member is assigned to
    /// the node's accepted data directory, as if the node were down.
    private func checkDisks(of request: ClientRequest.StartCluster) throws(FlotillaError) {
        let absent = request.nodes.filter { candidateUp(named: $0) != nil }
        if 2 * absent.count >= request.nodes.count {
            let reasons = absent.map(Eligibility.Obstacle.candidate.reason).joined(separator: "; ")
            throw FlotillaError(.clusterNotFormed, "no majority of \(request.name) can start: \(reasons)")
        }
        // Use the code `unreachable`, which makes the client retry on another member's node.
        do { try checkOwnDisk() } catch { throw FlotillaError(.unreachable, error.message) }
    }

    // MARK: Asking the members' nodes

    private func begin(_ start: ClusterStart, _ mode: ClientRequest.StartCluster.Mode) {
        do {
            let server = try createServer(start.request)
            setStartMode(mode, of: server)
            if durableStarts[server.uid] == nil { startSucceeded(start.request.cluster, on: identity.id) }
        } catch {
            // This node could not create its own member. No other node has been asked to start a member yet, so there
            // is nothing to undo.
            starts[start.request.cluster] = nil
            for ticket in start.tickets { engine.respond(.error(error), to: ticket) }
            return
        }
        for member in start.members where member.nodeID != identity.id { ask(member, to: start.request) }
        progress(start.request.cluster)
    }

    /// How long the coordinator waits for a node's reply before resending the start request. The node's disk may be
    /// busy creating a thousand other members.
    private static let startTimeout = Duration.milliseconds(200)

    /// Asks a member's node to start the member. Does nothing if the node is not connected or was asked recently;
    /// `checkStarts` retries later.
    private func ask(_ member: Member, to request: PeerMessage.StartServer) {
        guard let peer = peersByID[member.nodeID], peer.isUp else { return }
        if let last = starts[request.cluster]?.askedAt[member.nodeID], now < last + Self.startTimeout { return }
        starts[request.cluster]?.askedAt[member.nodeID] = now
        engine.send(.startServer(request), to: peer)
    }

    func receiveStartReply(_ reply: PeerMessage.StartServerReply, from peer: Peer) {
        guard let id = peer.id, starts[reply.cluster] != nil else { return receiveLateStartReply(reply, from: peer) }
        if let refusal = reply.refusal {
            starts[reply.cluster]?.refusals[id] = refusal
        } else {
            startSucceeded(reply.cluster, on: id)
        }
        progress(reply.cluster)
    }

    /// Handles a node's reply to a request to host a member of a cluster that is already running.
    private func receiveLateStartReply(_ reply: PeerMessage.StartServerReply, from peer: Peer) {
        guard let server = servers[reply.cluster] else { return }
        guard let refusal = reply.refusal else {
            for member in server.members where member.peer === peer {
                engine.markMemberUp(member.uid, of: server, on: peer)
            }
            server.fleet.loggedRefusals[peer.name] = nil
            return
        }
        // Don't record a `busy` error as a rejection. The node is asked again, so its member is still considered to be
        // catching up.
        if refusal.code != .busy { logRefusal(of: server, on: peer, reason: refusal.message) }
        for member in server.members where member.peer === peer {
            memberWasRefused(member.uid, of: server, refusal)
            // Report only the error `refused` to healing as a failed attempt to add the new member. Other errors may be
            // temporary, for example until an old member on the peer learns of its removal.
            if refusal.code == .refused {
                copyWasRefused(to: member.uid, of: server, reason: refusal.message, hasBegun: false)
            }
        }
        // The other node knows that the cluster's creation was abandoned, so abandon the local member too.
        if refusal.code == .deleted { startWasGivenUp(reply.cluster, by: peer) }
    }

    func startSucceeded(_ cluster: ClusterID, on node: NodeID) {
        guard starts[cluster]?.members.contains(where: { $0.nodeID == node }) == true else { return }
        starts[cluster]?.started.insert(node)
        starts[cluster]?.refusals[node] = nil
    }

    // MARK: Completing a start

    /// Advances a cluster start, and abandons it if no majority can start. Triggers the first election once a majority
    /// is running, and either all reachable nodes have replied or `startGrace` has elapsed.
    func progress(_ cluster: ClusterID) {
        guard var start = starts[cluster] else { return }
        if start.isHopeless, !start.isResumed { return abandon(start, noMajority(for: start)) }
        guard start.hasMajority, start.started.contains(identity.id) else { return }
        if start.majoritySince == nil { start.majoritySince = now }
        let waited = now >= (start.majoritySince ?? now) + configuration.startGrace
        let isComplete = start.members.allSatisfy { start.hasAnswered($0.nodeID) || peersByID[$0.nodeID]?.isUp != true }
        if !start.isElecting, isComplete || waited {
            start.isElecting = true
            starts[cluster] = start
            if let server = servers[cluster] {
                if server.core.leader == nil { engine.step(server, .triggerElection) }
                finishStartIfLed(server)
            }
            return
        }
        starts[cluster] = start
    }

    /// Responds to the clients that requested the cluster's start, once the cluster has a leader and a committed entry.
    /// From then on the start can no longer be abandoned.
    func finishStartIfLed(_ server: HostedServer) {
        guard let start = starts[server.creation.clusterID], start.isElecting || start.isResumed,
            server.core.commitIndex > .zero, let leader = engine.knownLeader(of: server)
        else { return }
        starts[server.creation.clusterID] = nil
        server.fleet.isStartUnanswered = false
        register(server)
        recordTreeName(of: server)
        var response = ClusterStarted(
            cluster: server.creation.clusterID, leader: leader,
            started: start.members.filter { start.started.contains($0.nodeID) }.map(\.id),
            notStarted: start.members.filter { !start.started.contains($0.nodeID) }.map(\.id))
        response.silent = start.silent
        for ticket in start.tickets { engine.respond(.clusterStarted(response), to: ticket) }
    }

    /// Resends start requests to the nodes that have not started their member, and fails the starts whose deadline has
    /// passed.
    func checkStarts() {
        if !waitingStarts.isEmpty { retryWaitingStarts() }
        for cluster in starts.keys.sorted() {
            guard let start = starts[cluster] else { continue }
            if start.deadline <= now {
                expire(start)
                continue
            }
            for member in start.members
            where member.nodeID != identity.id && !start.started.contains(member.nodeID)
                && start.mayHost(member.nodeID)
            {
                ask(member, to: start.request)
            }
            progress(cluster)
        }
    }

    /// Fails a start whose deadline has passed. The cluster is kept if it may still elect a leader, and is otherwise
    /// abandoned.
    private func expire(_ start: ClusterStart) {
        if let server = servers[start.request.cluster], server.core.term == .zero,
            let obstacle = server.fleet.nameCheck?.obstacle
        {
            return abandon(start, obstacle)
        }
        start.mayElectLeader || isSuperseded(start) ? timeOut(start) : abandon(start, noMajority(for: start))
    }

    /// Returns whether a competing attempt to start the same cluster has succeeded, and has removed or replaced the
    /// member that `start` placed on this node.
    private func isSuperseded(_ start: ClusterStart) -> Bool {
        guard let server = servers[start.request.cluster] else { return false }
        return server.core.isRemoved || start.request.initial.member(server.uid) == nil
    }

    /// Responds with a timeout error to the clients of a start. The cluster is kept, because it may still elect a
    /// leader.
    private func timeOut(_ start: ClusterStart) {
        starts[start.request.cluster] = nil
        if let server = servers[start.request.cluster], !start.isResumed || server.fleet.isStartUnanswered {
            server.fleet.isStartUnanswered = true
            // Trigger an election now, because the members of a new cluster wait a long time before campaigning on
            // their own.
            if !start.isElecting, server.core.leader == nil { engine.step(server, .triggerElection) }
        }
        let error = FlotillaError(
            .timeout,
            """
            \(start.request.name) has no leader yet, though \(start.started.count) of \(start.members.count) members \
            are known to run; the cluster is kept, and you can repeat the request
            """)
        for ticket in start.tickets { engine.respond(.error(error), to: ticket) }
    }

    private func noMajority(for start: ClusterStart) -> FlotillaError {
        let missing = start.members.filter { !start.started.contains($0.nodeID) }.map { member in
            "\(member.id): \(start.refusals[member.nodeID]?.message ?? "no response")"
        }
        return FlotillaError(
            .clusterNotFormed, "no majority of \(start.request.name) started (\(missing.joined(separator: "; ")))")
    }
}
