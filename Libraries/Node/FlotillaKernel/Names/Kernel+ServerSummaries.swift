import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// What this node says about its servers, running or not. It answers from memory.
extension Kernel {
    /// The servers that have a cluster's name: one that runs or was stopped first, then lost ones.
    func servers(named name: ClusterName) -> [ServerSummary] { summaries(of: [name]) }

    /// A page of all servers.
    func servers(after last: ClusterName?) -> ServerPage {
        let idle = stopped.servers.values.map(\.creation) + lost.values.compactMap(\.creation)
        let names = Set(servers.runningNames).union(idle.map(\.clusterName).filter { !$0.isCatalogue })
            .filter { name in last.map { name > $0 } ?? true }.sorted()
        return ServerPage(
            servers: summaries(of: names.prefix(Limits.clustersPerPage)), more: names.count > Limits.clustersPerPage)
    }

    /// For each question, a server here that holds the name for another cluster, if there is one.
    func holders(for questions: [PeerMessage.NameQuestion]) -> [ServerSummary] {
        let idle = idleServers
        return questions.compactMap { question in
            let running = servers[question.name].flatMap {
                $0.creation.clusterID == question.cluster ? nil : summary(of: $0)
            }
            return ([running].compactMap { $0 } + idle[question.name, default: []].map { $0() })
                .first { $0.cluster != question.cluster && $0.holdsName }
        }
    }

    private func summaries(of names: some Sequence<ClusterName>) -> [ServerSummary] {
        let idle = idleServers
        return names.flatMap { name in
            (servers[name].map { [summary(of: $0)] } ?? []) + idle[name, default: []].map { $0() }
        }
    }

    /// The stopped and the lost servers by name. There are mostly none.
    private var idleServers: [ClusterName: [() -> ServerSummary]] {
        var idle: [ClusterName: [() -> ServerSummary]] = [:]
        for server in stopped.all { idle[server.creation.clusterName, default: []].append { self.summary(of: server) } }
        for creation in lost.values.compactMap(\.creation).sorted(by: { $0.uid < $1.uid }) {
            idle[creation.clusterName, default: []].append { self.summary(of: creation, .lost, creation.initial) }
        }
        return idle
    }

    private func summary(of server: HostedServer) -> ServerSummary {
        let members = server.core.configuration.members
        // A server that joins may have no configuration for a moment.
        let configuration = members.isEmpty ? server.creation.initial : server.core.configuration
        var summary = summary(of: server.creation, state(ofHolder: server), configuration)
        summary.isEstablished = server.isEstablished
        summary.version = server.machineVersion
        summary.term = server.core.term
        summary.leader = server.isStopped ? nil : knownLeader(of: server)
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
    /// Only a restore starts a cluster without a voter.
    var isRestored: Bool { creation.initial.seats == 0 }

    /// Whether its cluster is past its start: the server has entries, has joined later, or is being restored.
    var isEstablished: Bool { core.lastIndex > .zero || !creation.initial.isVoter(uid) }
}
