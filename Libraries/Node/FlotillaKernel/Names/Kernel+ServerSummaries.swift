import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Builds summaries of this node's running, stopped and `lost` members, without reading from disk.
extension Kernel {
    /// Returns summaries of this node's members with the cluster name `name`. A running or stopped member comes before
    /// any `lost` members.
    func servers(named name: ClusterName) -> [ServerSummary] { summaries(of: [name]) }

    /// Returns one page of the summaries of this node's members, starting after the cluster name `last`.
    func servers(after last: ClusterName?) -> ServerPage {
        let idle = servers.stopped.map(\.creation) + servers.lost.compactMap(\.creation)
        let names = Set(servers.runningNames).union(idle.map(\.clusterName).filter { !$0.isCatalogue })
            .filter { name in last.map { name > $0 } ?? true }.sorted()
        return ServerPage(
            servers: summaries(of: names.prefix(Limits.clustersPerPage)), more: names.count > Limits.clustersPerPage)
    }

    /// Returns the clusters whose members have changed since the change with the given number.
    func changes(after number: UInt64?) -> ChangeList {
        let listed = servers.filter { !$0.isCatalogue && !$0.isHidden && !$0.isStopped } + servers.stopped
        changeJournal.compare(
            with: listed.map { server in
                ChangeJournal.Status(
                    cluster: ChangeList.Cluster(id: server.clusterID, name: server.creation.clusterName),
                    uid: server.uid, state: state(ofHolder: server), term: server.core.term,
                    leader: engine.knownLeader(of: server), configurationIndex: server.core.configurationIndex,
                    last: AppliedEntry(index: server.core.lastIndex, term: server.core.lastTerm),
                    applied: server.applied)
            })
        return changeJournal.list(after: number)
    }

    /// For each question, returns a local member that uses the question's name for a different cluster, if there is
    /// such a member.
    func holders(for questions: [PeerMessage.NameQuestion]) -> [ServerSummary] {
        let idle = idleServers
        return questions.compactMap { question in
            let staged = stagedHolders(of: question.name)
            let running = servers[question.name].map { [$0] } ?? []
            // A client's search needs the old cluster while it serves, but a restore must not overlook another restore.
            let ordered = (question.cluster == nil ? running + staged : staged + running).filter {
                $0.clusterID != question.cluster
            }
            return (ordered.map(summary) + idle[question.name, default: []].map { $0() })
                .first { $0.cluster != question.cluster && $0.holdsName }
        }
    }

    /// Returns the staged members that are about to take `name`.
    func stagedHolders(of name: ClusterName) -> [HostedServer] {
        restoredServers.filter { $0.fleet.staging?.holdsName == true && $0.creation.clusterName == name }
    }

    private func summaries(of names: some Sequence<ClusterName>) -> [ServerSummary] {
        let idle = idleServers
        return names.flatMap { name in
            (servers[name].map { [summary(of: $0)] } ?? []) + idle[name, default: []].map { $0() }
        }
    }

    /// Closures that build the summaries of the stopped and `lost` members, indexed by cluster name. The dictionary is
    /// usually empty.
    private var idleServers: [ClusterName: [() -> ServerSummary]] {
        var idle: [ClusterName: [() -> ServerSummary]] = [:]
        for server in servers.stopped {
            idle[server.creation.clusterName, default: []].append { self.summary(of: server) }
        }
        for creation in servers.lost.compactMap(\.creation) {
            idle[creation.clusterName, default: []].append { self.summary(of: creation, .lost, creation.initial) }
        }
        return idle
    }

    private func summary(of server: HostedServer) -> ServerSummary {
        let members = server.core.configuration.members
        // Fall back to the initial configuration, because a joining member may briefly have an empty configuration.
        let configuration = members.isEmpty ? server.creation.initial : server.core.configuration
        var summary = summary(of: server.creation, state(ofHolder: server), configuration)
        // A client that wants to create the cluster waits while the holder of the name is not established.
        summary.isEstablished = server.isEstablished && !server.isHidden
        summary.version = server.machineVersion
        summary.term = server.core.term
        summary.leader = server.isStopped ? nil : engine.knownLeader(of: server)
        (summary.lastIndex, summary.lastTerm) = (server.core.lastIndex, server.core.lastTerm)
        summary.applied = server.applied
        summary.isRestored = server.isRestored
        summary.intent = configuration.intent
        summary.shortage = shortage(of: server) ?? ""
        summary.obstacle = obstacleToHealing(of: server) ?? ""
        return summary
    }

    private func summary(
        of creation: ServerCreation, _ state: ServerSummary.State, _ configuration: ClusterConfiguration
    ) -> ServerSummary {
        ServerSummary(
            name: creation.clusterName, node: identity.name, cluster: creation.clusterID, uid: creation.uid,
            machine: creation.machine, state: state, configuration: ClusterConfiguration(members: configuration.members)
        )
    }

    private func state(ofHolder server: HostedServer) -> ServerSummary.State {
        if server.core.isRemoved { return .removed }
        if server.isStopped { return .stopped }
        if server.core.committedEnd != nil { return .ending }
        if server.failure != nil || !server.hasMachine { return .halted }
        return server.core.role == .leader && server.core.seesMajority ? .leading : .running
    }
}

extension HostedServer {
    /// Whether the member was created by a restore from an archive. Only a restore creates a cluster whose initial
    /// configuration has no voters.
    var isRestored: Bool { creation.initial.seats == 0 }

    /// Whether the member's cluster is past its creation: the member has log entries, joined the cluster later, or is
    /// being restored from an archive.
    var isEstablished: Bool { core.lastIndex > .zero || !creation.initial.isVoter(uid) }
}
