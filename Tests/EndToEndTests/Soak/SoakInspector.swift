import FlotillaWire

/// Continuously checks the fleet's invariants while the operators work. Also deletes the clusters and members that
/// their failed commands have left.
@MainActor final class SoakInspector {
    private let fleet: SoakFleet
    private let commands: SoakCommandLine
    /// The IDs of the clusters that were seen with a leader, by cluster name.
    private var led: [String: Set<String>] = [:]
    /// The working members in each data directory at the previous check, by node ID.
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

    /// Uses `cluster list` to check that cluster names are unique (invariant 1), and that no cluster of another fleet
    /// appears (invariant 6).
    private func checkNames() async throws {
        guard fleet.archiver.isRunning else { throw SoakFailure("the archiver has ended by itself", about: "error") }
        let listed = try await commands.look("cluster", "list")
        guard listed.succeeded || listed.status == 5 else { return }
        for row in try listed.json([SoakViews.Cluster].self) {
            guard row.name != SoakFleet.strangersCluster else {
                throw SoakFailure("invariant 6: the fleet lists the cluster of another fleet", about: row.name)
            }
            // Skip deleted clusters, because a member that has missed the deletion may still report a leader.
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

    /// Checks the next cluster in turn: it must not have shrunk (invariant 2), or have a member on a node that was
    /// declared empty (invariant 4).
    private func checkMembers() async throws {
        turn += 1
        _ = try await fleet.members(of: fleet.clusters[turn % fleet.clusters.count])
    }

    /// Uses the nodes' overviews to check that no voter disappears before its removal (invariant 3), and that a node
    /// that was declared empty has no members (invariant 4).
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

    /// Throws if a member that has stopped working is still a voter. No fault corrupts files, so a member may stop
    /// working only after its removal is committed.
    private func checkRemoved(_ server: NodeOverview.Server) async throws {
        guard let cluster = fleet.cluster(named: "\(server.cluster)"), let list = try await fleet.members(of: cluster),
            list.members.contains(where: { $0.uid == "\(server.uid)" && $0.role == "voter" })
        else { return }
        throw SoakFailure("invariant 3: \(server.id) has left, but is still a voter: \(list)", about: cluster.name)
    }

    /// Deletes the clusters and members that failed commands have left, because they would block the decommissioning of
    /// a node.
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
