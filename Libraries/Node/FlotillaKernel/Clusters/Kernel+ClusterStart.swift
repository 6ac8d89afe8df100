import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire
import NIOCore

/// How a cluster starts. The node that a client asks coordinates it: it makes the members' identities, sends every
/// member's node the same configuration, triggers an election once a majority runs, and answers once the first entry is
/// committed. The election checks the name (`checkGate`).
extension Kernel {
    // MARK: Requests

    /// A client asks for a cluster to be started.
    func start(_ request: ClientRequest.StartCluster, ticket: RequestTicket) {
        // A private store on a node without peers founds no fleet.
        if request.effectiveMode == .private, configuredPeers.isEmpty { return awaitNodes(of: request, ticket) }
        whenFleetIsKnown(ticket) { $0.awaitNodes(of: request, ticket) }
    }

    private func awaitNodes(of request: ClientRequest.StartCluster, _ ticket: RequestTicket) {
        let patience = min(Self.patienceWithNewNodes, (ticket.deadline - now) / 2)
        startOrWait(WaitingStart(request: request, ticket: ticket, limit: now + patience))
    }

    /// How long a start waits for a node that was never met, or that is about to take on the fleet's format level.
    private static let patienceWithNewNodes = Duration.seconds(2)

    /// Goes on with the starts whose nodes are ready by now, or whose patience is over.
    func retryWaitingStarts() {
        let waiting = waitingStarts
        waitingStarts = []
        for start in waiting where links[start.ticket.link] != nil { startOrWait(start) }
    }

    private func startOrWait(_ start: WaitingStart) {
        let (unmet, level) = (unmetPeers, fleetLevel)
        let isEarly = start.request.nodes.contains { name in
            // The start itself reports a node that is unknown.
            let row = (try? findNode(name)).flatMap { roster[$0.0] }
            return unmet.contains(name)
                || isUp(name) && row.map { $0.zone != nil && FormatRules($0.level).needsUpgrade(to: level) } ?? false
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
            if let existing = stopped[request.cluster] {
                throw FlotillaError(.clusterExists, "\(existing.creation.id) was stopped, and not started again")
            }
            let start = ClusterStart(request: try plan(request, mode), tickets: [ticket], deadline: ticket.deadline)
            starts[request.cluster] = start
            begin(start, mode)
        } catch {
            respond(.error(error), to: ticket)
        }
    }

    /// The server of a cluster that was started for the same request under another identity, if the client got a
    /// timeout then and nobody has used the cluster since.
    private func unansweredServer(of request: ClientRequest.StartCluster) -> HostedServer? {
        guard let server = servers[request.name], server.isStartUnanswered,
            server.creation.machine == request.machine,
            server.creation.machineConfiguration == request.machineConfiguration,
            Set(server.creation.initial.members.map(\.id.node)) == Set(request.nodes), isUnused(server)
        else { return nil }
        return server
    }

    /// Whether a log holds only the first entries of new leaders.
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

    /// Answers a request for a cluster that exists: the client has repeated it after the start had ended, or after a
    /// restart of this node.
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

    /// Makes the members' identities, and checks all that can be checked before other nodes are asked.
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
        if let namesake = servers[request.name] ?? stopped[request.name] { throw nameIsTaken(by: namesake) }
        // `Store.join` needs a private store on a node that has lost its disk.
        if mode != .private { try checkDisks(of: request) }
        var nodes: [(name: NodeName, id: NodeID, address: NodeAddress)] = []
        for name in request.nodes {
            let (id, address) = try findNode(name, orStandIn: true)
            nodes.append((name, id, address))
        }
        if 2 * nodes.count(where: \.id.isStandIn) >= nodes.count, let unmet = nodes.first(where: \.id.isStandIn) {
            throw neverMet(unmet.name)
        }
        for node in nodes where !node.id.isStandIn {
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

    /// The configuration of a new cluster, at the highest format level that its nodes have.
    func firstConfiguration(of members: [Member]) -> ClusterConfiguration {
        var configuration = ClusterConfiguration(members: members)
        configuration.formatLevel = FormatRules.commonLevel(of: members, in: roster)
        configuration.pin()
        return configuration
    }

    /// The identity of a first member, which follows from the cluster, its nodes and the member's own node. So a client
    /// whose coordinator has failed can send the same request to another node, which then starts the same cluster and
    /// no second one. With other nodes, all identities differ.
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

    /// The member for a node that runs on a candidate disk goes to the current disk, as if the node were down. Throws if
    /// that leaves no majority, or if this node can't coordinate the start.
    private func checkDisks(of request: ClientRequest.StartCluster) throws(FlotillaError) {
        let absent = request.nodes.filter { candidateUp(named: $0) != nil }
        if 2 * absent.count >= request.nodes.count {
            let reasons = absent.map(Eligibility.Obstacle.candidate.reason).joined(separator: "; ")
            throw FlotillaError(.clusterNotFormed, "no majority of \(request.name) can start: \(reasons)")
        }
        // After this code, the client asks the node of another member.
        do { try checkOwnDisk() } catch { throw FlotillaError(.unreachable, error.message) }
    }

    // MARK: Asking the members' nodes

    private func begin(_ start: ClusterStart, _ mode: ClientRequest.StartCluster.Mode) {
        do {
            let server = try createServer(start.request)
            setStartMode(mode, of: server)
            if durableStarts[server.uid] == nil { startSucceeded(start.request.cluster, on: identity.id) }
        } catch {
            // No other node was asked yet, so there is nothing to undo.
            starts[start.request.cluster] = nil
            for ticket in start.tickets { respond(.error(error), to: ticket) }
            return
        }
        for member in start.members where member.nodeID != identity.id { ask(member, to: start.request) }
        progress(start.request.cluster)
    }

    /// How long a member's node may take to answer before it is asked again. Its disk may be busy with a thousand other
    /// starts.
    private static let startPatience = Duration.milliseconds(200)

    /// Asks a member's node to start it. `checkStarts` asks nodes that are not connected yet.
    private func ask(_ member: Member, to request: PeerMessage.StartServer) {
        guard let peer = peersByID[member.nodeID], peer.isUp else { return }
        if let last = starts[request.cluster]?.askedAt[member.nodeID], now < last + Self.startPatience { return }
        starts[request.cluster]?.askedAt[member.nodeID] = now
        send(.startServer(request), to: peer)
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

    /// The answer of a node that was invited to host a member of a running cluster.
    private func receiveLateStartReply(_ reply: PeerMessage.StartServerReply, from peer: Peer) {
        guard let server = servers[reply.cluster] else { return }
        guard let refusal = reply.refusal else {
            for member in server.members where member.peer === peer { markMemberUp(member.uid, of: server, on: peer) }
            server.loggedRefusals[peer.name] = nil
            return
        }
        // A busy node is asked again, so its member still counts as catching up.
        if refusal.code != .busy { logRefusal(of: server, on: peer, reason: refusal.message) }
        for member in server.members where member.peer === peer {
            memberWasRefused(member.uid, of: server, refusal)
            // Other refusals may pass, for example once an old member on that node has learnt of its removal.
            if refusal.code == .refused {
                copyWasRefused(to: member.uid, of: server, reason: refusal.message, hasBegun: false)
            }
        }
        // The other node knows that the start was given up, so what is left of the cluster here is deleted too.
        if refusal.code == .deleted { startWasGivenUp(reply.cluster, by: peer) }
    }

    func startSucceeded(_ cluster: ClusterID, on node: NodeID) {
        guard starts[cluster]?.members.contains(where: { $0.nodeID == node }) == true else { return }
        starts[cluster]?.started.insert(node)
        starts[cluster]?.refusals[node] = nil
    }

    // MARK: The end of a start

    /// Gives a start up if no majority is possible. Otherwise triggers the first election once all members' nodes that are
    /// up have answered, or `startGrace` after a majority runs.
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
                if server.core.leader == nil { step(server, .triggerElection) }
                finishStartIfLed(server)
            }
            return
        }
        starts[cluster] = start
    }

    /// Answers the clients that have started a server's cluster, once it has a leader and a committed entry. Nothing can
    /// give the start up then.
    func finishStartIfLed(_ server: HostedServer) {
        guard let start = starts[server.creation.clusterID], start.isElecting || start.isResumed,
            server.core.commitIndex > .zero, let leader = knownLeader(of: server)
        else { return }
        starts[server.creation.clusterID] = nil
        server.isStartUnanswered = false
        register(server)
        var response = ClusterStarted(
            cluster: server.creation.clusterID, leader: leader,
            started: start.members.filter { start.started.contains($0.nodeID) }.map(\.id),
            notStarted: start.members.filter { !start.started.contains($0.nodeID) }.map(\.id))
        response.silent = start.silent
        for ticket in start.tickets { respond(.clusterStarted(response), to: ticket) }
    }

    /// Asks nodes again that have not answered, and ends starts whose deadline has passed.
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

    /// Ends a start whose deadline has passed.
    private func expire(_ start: ClusterStart) {
        if let server = servers[start.request.cluster], server.core.term == .zero,
            let obstacle = server.nameCheck?.obstacle
        {
            return abandon(start, obstacle)
        }
        start.mayElectLeader || isSuperseded(start) ? timeOut(start) : abandon(start, noMajority(for: start))
    }

    /// Whether another attempt has created the cluster, and has removed or replaced this node's member.
    private func isSuperseded(_ start: ClusterStart) -> Bool {
        guard let server = servers[start.request.cluster] else { return false }
        return server.core.isRemoved || start.request.initial.member(server.uid) == nil
    }

    /// Answers that the cluster has no leader yet. The cluster stays, since it may have one at any moment.
    private func timeOut(_ start: ClusterStart) {
        starts[start.request.cluster] = nil
        if let server = servers[start.request.cluster], !start.isResumed || server.isStartUnanswered {
            server.isStartUnanswered = true
            // Members of a new cluster wait long before they campaign on their own.
            if !start.isElecting, server.core.leader == nil { step(server, .triggerElection) }
        }
        let error = FlotillaError(
            .timeout,
            """
            \(start.request.name) has no leader yet, though \(start.started.count) of \(start.members.count) members \
            are known to run; the cluster is kept, and you can repeat the request
            """)
        for ticket in start.tickets { respond(.error(error), to: ticket) }
    }

    private func noMajority(for start: ClusterStart) -> FlotillaError {
        let missing = start.members.filter { !start.started.contains($0.nodeID) }.map { member in
            "\(member.id): \(start.refusals[member.nodeID]?.message ?? "no response")"
        }
        return FlotillaError(
            .clusterNotFormed, "no majority of \(start.request.name) started (\(missing.joined(separator: "; ")))")
    }
}
