import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// The running cluster that `--replace` deletes.
struct Replacement {
    private static let timeout = Duration.seconds(10)

    private let client: FlotillaClient
    private let name: ClusterName
    let cluster: ClusterID
    let configuration: ClusterConfiguration

    /// Finds the cluster that has the name, and checks that it can be deleted. Returns `nil` if the name is free.
    init?(
        _ client: FlotillaClient, of name: ClusterName, in list: FlotillaClient.ClusterList, isAllowed: Bool
    ) async throws {
        let holders = list.clusters.filter { $0.name == name && list.presence(of: $0.id) != .lost }.map(\.id)
        guard let cluster = holders.first else { return nil }
        guard isAllowed else {
            throw FlotillaError(
                .clusterExists, "there is a cluster named \(name). Choose another name, or add --replace")
        }
        guard holders.count == 1 else {
            throw FlotillaError(
                .ambiguousName,
                "nothing was deleted: \(holders.count) clusters are named \(name); see `flotilla cluster list`")
        }
        guard !list.isFrozen(cluster) else {
            throw FlotillaError(
                .clusterExists,
                "\(name) is a frozen copy. Delete it first: \(command: "flotilla cluster delete \(name)")")
        }
        (self.client, self.name, self.cluster) = (client, name, cluster)
        let leader = try await Self.leader(of: cluster, named: name, client)
        configuration = try await client.anyCluster(name).members(timeout: Self.timeout).configuration
        let node = try await client.firstPageOfOverview(at: leader.place.address, timeout: Self.timeout)
        guard node.stagesRestores else {
            throw FlotillaError(
                .unsupported,
                """
                nothing was deleted: node \(node.node.name) leads \(name), and runs an earlier release. Upgrade that node, or \
                choose another leader with `flotilla transfer-leadership`
                """)
        }
    }

    /// Returns what the staging node needs in order to delete the cluster.
    func prepareDeletion() async throws -> RestoreDecision.Replaced {
        let (place, term) = try await Self.leader(of: cluster, named: name, client)
        let lease = try await client.status(of: place, timeout: Self.timeout)?["longest_lease_nanoseconds"] ?? 0
        return RestoreDecision.Replaced(
            cluster: cluster, term: term, pauseMilliseconds: UInt32(clamping: lease / 1_000_000))
    }

    private static func leader(
        of cluster: ClusterID, named name: ClusterName, _ client: FlotillaClient
    ) async throws -> (place: ServerPlace, term: Term) {
        let (handle, found, members): (ClusterClient<Counter>, Located, MemberList)
        do {
            handle = client.anyCluster(name)
            // Only a leader responds to this request, whereas a location may be cached.
            members = try await handle.members(timeout: timeout)
            found = try await handle.location(waiting: true, timeout: timeout)
        } catch let error as FlotillaError {
            throw FlotillaError(
                error.code,
                """
                nothing was deleted: replacing \(name) requires its leader: \(error.message). Repair the cluster, or \
                delete its members with `flotilla server delete`
                """)
        }
        guard found.cluster == cluster,
            let leader = members.configuration.members.first(where: { $0.id == members.leader })
        else {
            throw FlotillaError(
                .clusterExists, "nothing was deleted: another cluster (\(found.cluster)) is now named \(name)")
        }
        return (ServerPlace(id: leader.id, uid: leader.uid, address: leader.address), members.term)
    }
}
