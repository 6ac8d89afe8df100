import FlotillaWire

/// Looks at the fleet all the time, whatever the operators do. It also deletes what their failed commands have left.
@MainActor final class SoakInspector {
    private let fleet: SoakFleet
    private let commands: SoakCommandLine
    /// The identities that were seen with a leader, by the name of the cluster.
    private var led: [String: Set<String>] = [:]
    /// The working servers that each disk had at the last look.
    private var working: [NodeID: [NodeOverview.Server]] = [:]
    private var turn = 0

    init(of fleet: SoakFleet) {
        self.fleet = fleet
        commands = SoakCommandLine(stage: fleet.stage, user: "inspector")
    }

    var checks: [SoakStage.Work] {
        [
            { try await self.checkNames() }, { try await self.checkMembers() }, { try await self.checkServers() },
            { try await self.deleteAbandoned() },
        ]
    }

    /// Invariants 1 and 6, as `cluster list` shows them.
    private func checkNames() async throws {
        guard fleet.archiver.isRunning else { throw SoakFailure("the archiver has ended by itself", about: "error") }
        let listed = try await commands.look("cluster", "list")
        guard listed.succeeded || listed.status == 5 else { return }
        for row in try listed.json([SoakViews.Cluster].self) {
            guard row.name != SoakFleet.strangersCluster else {
                throw SoakFailure("invariant 6: the fleet lists the cluster of another fleet", about: row.name)
            }
            // A member that has missed the end of its cluster may still name a leader.
            guard row.leader != nil, !fleet.endedIdentities.contains(row.id) else { continue }
            if let refusal = fleet.refusedStarts[row.name] {
                throw SoakFailure("\(row.name) has a leader, but \(refusal)", about: row.name)
            }
            led[row.name, default: []].insert(row.id)
            if let known = fleet.cluster(named: row.name) { led[row.name, default: []].insert(known.id) }
            let identities = led[row.name, default: []].subtracting(fleet.endedIdentities)
            guard identities.count == 1 else {
                throw SoakFailure("invariant 1: two clusters are named \(row.name): \(identities)", about: row.name)
            }
        }
    }

    /// Invariants 2 and 4, for one cluster after the other.
    private func checkMembers() async throws {
        turn += 1
        _ = try await fleet.members(of: fleet.clusters[turn % fleet.clusters.count])
    }

    /// Invariants 3 and 4, as the overviews show them.
    private func checkServers() async throws {
        for node in fleet.nodes {
            let wasDeclaredEmpty = node.isDeclaredEmpty
            guard let overview = await node.overviewIfUp() else { continue }
            if wasDeclaredEmpty, node.isDeclaredEmpty, let server = overview.servers.first {
                throw SoakFailure(
                    "invariant 4: \(node.name) has the server \(server.id) (\(server.state)) after \"has no members\"",
                    about: "\(server.cluster)")
            }
            let now = overview.servers.filter { !["lost", "halted", "stopped"].contains($0.state) }
            for server in working.updateValue(now, forKey: overview.node.id) ?? []
            where !now.contains(where: { $0.uid == server.uid }) {
                try await checkRemoved(server)
            }
        }
    }

    /// No fault damages a file. So a server may only stop working once its removal is committed.
    private func checkRemoved(_ server: NodeOverview.Server) async throws {
        guard let cluster = fleet.cluster(named: "\(server.cluster)"), let list = try await fleet.members(of: cluster),
            list.members.contains(where: { $0.uid == "\(server.uid)" && $0.role == "voter" })
        else { return }
        throw SoakFailure("invariant 3: \(server.id) has left, but is still a voter: \(list)", about: cluster.name)
    }

    /// Deletes the clusters and servers that failed commands have left. They would keep a node from being retired.
    private func deleteAbandoned() async throws {
        let names = fleet.abandonedNames
        guard !names.isEmpty else { return }
        var servers: [NodeOverview.Server] = []
        for node in fleet.nodes {
            servers += await node.overviewIfUp()?.servers.filter { names.contains("\($0.cluster)") } ?? []
        }
        guard let name = servers.randomElement()?.cluster else { return }
        let own = servers.filter { $0.cluster == name }
        guard !own.contains(where: { $0.state == "leader" }) else {
            try await checkNames()
            try await commands.flotilla("cluster", "delete", "\(name)")
            return
        }
        for server in own { try await commands.flotilla("server", "delete", "\(server.id)") }
    }
}
