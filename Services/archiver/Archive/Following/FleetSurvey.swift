import FlotillaClient
import FlotillaCommandLine
import FlotillaWire
import Foundation
import NIOCore

/// The result of a *survey*: one poll of all nodes for the status of their members. A survey skips the clusters that
/// are known to be unchanged.
///
/// The archiver discovers clusters only through surveys, and never looks them up by name. It can therefore distinguish
/// clusters with the same name, and an unresponsive node costs one timeout regardless of how many clusters it hosts.
struct FleetSurvey: Sendable {
    private static let timeout = Duration.seconds(5)

    /// The clusters that have at least one member that is running or can be restarted.
    var clusters: [ClusterView]
    /// The nodes that have responded.
    var answered: Set<NodeName>
    var silent: [SilentNode]
    /// The previously known clusters whose deletion a node has confirmed. A cluster that is merely absent is not
    /// listed, because it may have been lost in a failure.
    var deleted: [ClusterID] = []
    /// The clusters whose views come from an earlier survey.
    var unchanged: Set<ClusterID> = []
    var nodes: [Hello.Node] = []
    var moment: FleetChanges.Moment = 0

    /// Queries all nodes for their clusters.
    ///
    /// - Parameters:
    ///   - names: the names of the clusters to include; `nil` for all.
    ///   - known: the clusters that earlier surveys found, and that are not known to be deleted.
    ///   - previous: returns the end of a cluster's log according to the previous survey.
    /// - Throws: `FlotillaError` if no node responds.
    static func conduct(
        with client: FlotillaClient, of names: Set<ClusterName>?, known: [ClusterView], changes: FleetChanges,
        previous: (ClusterID) -> LogMark?
    ) async throws -> FleetSurvey {
        let (time, moment) = (Date.now, changes.beginSurvey())
        let (list, unchanged) = try await list(with: client, known: known, changes: changes)
        let nodes = try await client.nodes(timeout: timeout)
        let wanted = list.clusters.filter {
            [.running, .stopped].contains(list.presence(of: $0.id)) && names?.contains($0.name) ?? true
        }
        var views = wanted.compactMap { cluster -> ClusterView? in
            let reports =
                list.servers[cluster.id, default: []].compactMap { MemberReport($0, among: nodes) }
            // Skip a cluster without voters, which is a frozen copy of a backup.
            guard reports.isEmpty || reports.contains(where: { $0.voters > 0 }) else { return nil }
            let ordered = reports.sorted { $0.place.id < $1.place.id }
            return ClusterView(cluster, reports: ordered, at: time, moment: moment, previous: previous(cluster.id))
        }
        views += unchanged
        let found = Set(views.map(\.id))
        let deleted = try await deleted(
            among: known.filter { !found.contains($0.id) }, asking: nodes.filter { list.nodes.contains($0.name) },
            client)
        return FleetSurvey(
            clusters: views, answered: list.nodes, silent: list.silent, deleted: deleted,
            unchanged: Set(unchanged.map(\.id)), nodes: nodes, moment: moment)
    }

    /// Lists the clusters that may have changed, and returns the views of the other clusters.
    private static func list(
        with client: FlotillaClient, known: [ClusterView], changes: FleetChanges
    ) async throws -> (FlotillaClient.ClusterList, unchanged: [ClusterView]) {
        if let plan = changes.plan(for: known) {
            let list = try await client.clusterList(of: plan.changed, timeout: timeout)
            if list.silent.isEmpty, list.nodes == plan.nodes { return (list, plan.unchanged) }
        }
        return (try await client.clusterList(timeout: timeout), [])
    }

    private static func deleted(
        among absent: [ClusterView], asking nodes: [Hello.Node], _ client: FlotillaClient
    ) async throws -> [ClusterID] {
        let deadline = NIODeadline.now() + TimeAmount(timeout)
        return try await inParallel(absent) { view -> ClusterID? in
            for node in nodes where view.nodes.contains(node.name) {
                // Ignore errors, because the node is asked again in the next poll.
                let knows = try? await client.knowsDeletion(
                    of: view.id, named: view.name, at: node.address, by: deadline)
                if knows == true { return view.id }
            }
            return nil
        }.compactMap { $0 }
    }
}

extension MemberReport {
    /// Creates a report from a cluster list. Returns `nil` if the member is not running, or if its node is not in
    /// `nodes`.
    fileprivate init?(_ server: ServerSummary, among nodes: [Hello.Node]) {
        // Look up the node's current address, because the address in the configuration may be outdated. Prefer the node
        // ID to the name, because two nodes may have the same name.
        let identity = server.configuration.member(server.uid)?.nodeID
        let node = nodes.first { $0.id == identity } ?? nodes.first { $0.name == server.node }
        guard let address = node?.address, ![.stopped, .lost, .removed].contains(server.state) else { return nil }
        self.init(
            place: ServerPlace(id: server.id, uid: server.uid, address: address), term: server.term,
            last: AppliedEntry(index: server.lastIndex, term: server.lastTerm), applied: server.applied,
            leader: server.leader, hasVote: server.configuration.isVoter(server.uid),
            voters: server.configuration.voters.count)
    }
}
