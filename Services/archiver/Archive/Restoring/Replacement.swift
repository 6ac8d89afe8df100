import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// Implements `--replace`: deletes the existing cluster that has the restored cluster's name, after checking that the
/// nodes can accept the backup.
struct Replacement {
    private static let patience = Duration.seconds(60)

    let client: FlotillaClient
    let name: ClusterName
    let list: FlotillaClient.ClusterList
    let report: (String) -> Void

    /// The IDs of the existing clusters that use the name, and therefore block the restore.
    var holders: [ClusterID] {
        list.clusters.filter { $0.name == name && list.presence(of: $0.id) != .lost }.map(\.id)
    }

    /// Deletes the cluster that uses the name, if there is one, and waits until its members are deleted.
    ///
    /// - Parameter nodes: the nodes that will host the restored members.
    func freeName(for needs: RestoreNeeds, on nodes: [NodeName], _ capabilities: NodeCapabilities) async throws {
        guard let holder = holders.first else { return }
        guard holders.count == 1 else {
            throw FlotillaError(
                .ambiguousName,
                "nothing was deleted: \(holders.count) clusters are named \(name); see `flotilla cluster list`")
        }
        try capabilities.check(needs, on: nodes, replacing: name)
        let members = list.servers[holder] ?? []
        if members.count == 1, members[0].awaitsRestore {
            return try await Self.delete(unfinished: members[0], client: client, report: report)
        }
        try await delete(holder)
        report("deleted \(name) (\(holder)) in order to replace it")
        for member in members { try await waitForDeletion(of: member) }
    }

    private func delete(_ holder: ClusterID) async throws {
        let found: ClusterID
        do {
            let cluster = client.cluster(name, of: Counter.self)
            found = try await cluster.location(waiting: true, timeout: .seconds(10)).cluster
        } catch let error as FlotillaError {
            throw FlotillaError(
                error.code,
                """
                nothing was deleted: replacing \(name) requires its leader: \(error.message). Repair the cluster, or \
                delete its members with `flotilla server delete`
                """)
        }
        guard found == holder else {
            throw FlotillaError(.clusterExists, "nothing was deleted: another cluster (\(found)) is now named \(name)")
        }
        try await client.deleteCluster(name, timeout: Self.patience)
    }

    /// Waits until the member has been deleted, because a member keeps the name in use until it learns that its cluster
    /// was deleted. A stopped or removed member is deleted explicitly.
    private func waitForDeletion(of member: ServerSummary) async throws {
        try await Retrying(report: report).run("\(member.id) to be deleted") {
            guard let current = try await Self.current(member, client), current.state != .lost else { return }
            guard [.stopped, .removed].contains(current.state) else {
                throw FlotillaError(.busy, "the member has not learned of the deletion yet")
            }
            try await client.deleteServer(member.id, uid: member.uid, timeout: Self.patience)
        }
    }

    /// Deletes the only member of a cluster whose restore was interrupted. Checks the member's status again first,
    /// because another restore may have completed the member, which may then have accepted writes.
    static func delete(
        unfinished member: ServerSummary, client: FlotillaClient, report: @escaping (String) -> Void
    ) async throws {
        try await Retrying(report: report).run("\(member.id) to be deleted") {
            guard let current = try await current(member, client) else { return }
            guard current.awaitsRestore else {
                throw FlotillaError(.clusterExists, "another restore has finished \(member.id) meanwhile")
            }
            try await client.deleteServer(member.id, uid: member.uid, timeout: patience)
        }
    }

    private static func current(_ member: ServerSummary, _ client: FlotillaClient) async throws -> ServerSummary? {
        try await client.servers(named: member.id, timeout: patience)?.first { $0.uid == member.uid }
    }
}

extension ServerSummary {
    /// Whether this is the first member of a restored cluster, and is not a voter yet.
    var awaitsRestore: Bool { configuration.members.map(\.role) == [.nonVoter] }
}
