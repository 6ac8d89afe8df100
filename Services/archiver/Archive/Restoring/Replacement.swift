import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// Implements `--replace`: deletes the existing cluster that has the restored cluster's name.
struct Replacement {
    private static let timeout = Duration.seconds(60)

    let client: FlotillaClient
    let name: ClusterName
    let list: FlotillaClient.ClusterList
    let report: (String) -> Void

    /// The IDs of the existing clusters that use the name, and therefore block the restore.
    var holders: [ClusterID] {
        list.clusters.filter { $0.name == name && list.presence(of: $0.id) != .lost }.map(\.id)
    }

    /// The members of the cluster that uses the name.
    var members: [ServerSummary] { holders.first.flatMap { list.servers[$0] } ?? [] }

    /// The only member of the cluster that uses the name, if that cluster remains from an interrupted restore.
    var unfinished: ServerSummary? { members.count == 1 && members[0].awaitsRestore ? members[0] : nil }

    /// Checks that the cluster that uses the name can be deleted.
    func check() async throws {
        guard holders.count == 1 else {
            throw FlotillaError(
                .ambiguousName,
                "nothing was deleted: \(holders.count) clusters are named \(name); see `flotilla cluster list`")
        }
        guard unfinished == nil else { return }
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
        guard found == holders[0] else {
            throw FlotillaError(.clusterExists, "nothing was deleted: another cluster (\(found)) is now named \(name)")
        }
    }

    /// Deletes the cluster that uses the name, and waits until its members are deleted.
    func freeName() async throws {
        if let unfinished { return try await Self.delete(unfinished: unfinished, client: client, report: report) }
        try await check()
        try await client.deleteCluster(name, timeout: Self.timeout)
        report("deleted \(name) (\(holders[0])) in order to replace it")
        for member in members { try await waitForDeletion(of: member) }
    }

    /// Waits until the member has been deleted, because a member keeps the name in use until it learns that its cluster
    /// was deleted. A stopped or removed member is deleted explicitly.
    private func waitForDeletion(of member: ServerSummary) async throws {
        try await Retrying(report: report).run("\(member.id) to be deleted") {
            guard let current = try await Self.current(member, client), current.state != .lost else { return }
            guard [.stopped, .removed].contains(current.state) else {
                throw FlotillaError(.busy, "the member has not learned of the deletion yet")
            }
            try await client.deleteServer(member.id, uid: member.uid, timeout: Self.timeout)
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
            try await client.deleteServer(member.id, uid: member.uid, timeout: timeout)
        }
    }

    private static func current(_ member: ServerSummary, _ client: FlotillaClient) async throws -> ServerSummary? {
        try await client.servers(named: member.id, timeout: timeout).first { $0.uid == member.uid }
    }
}

extension ServerSummary {
    /// Whether this is the first member of a restored cluster, and is not a voter yet.
    var awaitsRestore: Bool { configuration.members.map(\.role) == [.nonVoter] }
}
