import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Serves the requests that locate a cluster's leader, and that list clusters, nodes and members.
extension Kernel {
    func locate(_ name: ClusterName, waits: Bool, _ ticket: RequestTicket) {
        guard let server = servers[name] else {
            let error = FlotillaError(.unknownCluster, "node \(identity.name) has no member of cluster \(name)")
            return engine.respond(.error(error), to: ticket)
        }
        // Don't wait for a leader on a removed member, which may never learn of one. The client can ask the other
        // members listed in the response instead.
        if waits, !server.core.isRemoved, engine.knownLeader(of: server) == nil, !server.fleet.locateWaiters.isFull {
            server.fleet.locateWaiters.add(ticket, for: ())
            engine.trackTimeouts(of: server)
        } else {
            answerLocate(ticket, about: server)
        }
    }

    func answerLocate(_ ticket: RequestTicket, about server: HostedServer) {
        let leads = engine.knownLeader(of: server) != nil
        var configuration = withCurrentAddresses(server.core.configuration)
        // Omit a removed member from the response, because it may never receive the configuration that excludes it.
        // Keep it if it is the only member, because the wire format requires at least one.
        let others = configuration.members.filter { $0.uid != server.uid }
        if server.core.isRemoved, !others.isEmpty { configuration.members = others }
        var located = Located(
            cluster: server.creation.clusterID, machine: server.creation.machine, local: server.uid,
            leader: server.isFrozen ? server.uid : leads ? server.core.leader : nil, term: server.core.term,
            configuration: ClusterConfiguration(members: configuration.members))
        located.namesakes = duplicateNames(of: server)
        engine.respond(.located(located), to: ticket)
    }

    /// Returns `configuration` with each member's address replaced by the current address of its node, which may have
    /// changed since the configuration was written.
    private func withCurrentAddresses(_ configuration: ClusterConfiguration) -> ClusterConfiguration {
        var current = configuration
        for position in current.members.indices {
            let node = current.members[position].nodeID
            if node == identity.id {
                current.members[position].address = identity.address
            } else if let peer = peersByID[node] {
                current.members[position].address = peer.addressForClients
            }
        }
        return current
    }

    func clusters(after name: ClusterName?) -> ClusterPage {
        let names = servers.runningNames.drop { name != nil && $0 <= (name ?? $0) }
        let page = names.prefix(Limits.clustersPerPage).compactMap { servers[$0] }.map { server in
            ClusterPage.Cluster(
                id: server.creation.clusterID, name: server.creation.clusterName, machine: server.creation.machine,
                leader: engine.knownLeader(of: server), members: server.core.configuration.members.map(\.id),
                version: server.machineVersion)
        }
        return ClusterPage(clusters: page, more: names.count > page.count)
    }

    /// Returns one page of the nodes that this node knows, including itself. Each node name appears once.
    func nodes(after name: NodeName?) -> NodePage {
        let known = Dictionary(grouping: peers.filter(isInFleet), by: \.name)
        let names = Set(known.keys).union([identity.name]).sorted().drop { name != nil && $0 <= (name ?? $0) }
        let page = names.prefix(Limits.nodesPerPage).compactMap { name -> NodePage.Node? in
            guard name != identity.name else { return NodePage.Node(name: name, address: identity.address) }
            // Several data directories may have had this name. Prefer the directory that was heard from most recently,
            // and use any of them if none was heard from since this node started.
            let peer = known[name].flatMap { engine.lastHeard(of: $0) ?? $0.last }
            return peer.map { NodePage.Node(name: name, address: $0.addressForClients) }
        }
        return NodePage(nodes: page, more: names.count > page.count)
    }

    func members(of server: HostedServer) -> ClientResponse {
        guard server.core.role == .leader || server.isFrozen else { return .error(engine.notLeader(server)) }
        let configuration = withCurrentAddresses(server.core.configuration)
        let peers = server.core.peerOverview
        let progress = configuration.members.map { member -> (matched: LogIndex, next: LogIndex) in
            if member.uid == server.uid { return (server.core.durableIndex, server.core.lastIndex.next) }
            return peers.first { $0.uid == member.uid }.map { ($0.match, $0.next) } ?? (.zero, LogIndex(1))
        }
        return .memberList(
            MemberList(
                leader: server.creation.id, term: server.core.term, configuration: configuration,
                matched: progress.map(\.matched), next: progress.map(\.next),
                initial: server.creation.initial.members.map(\.id),
                isUp: configuration.members.map { $0.uid == server.uid || server.core.isUp($0.uid) }))
    }
}
