import FlotillaClient
import FlotillaCommandLine
import FlotillaWire
import Foundation
import NIOCore

/// What all nodes say about all their servers at one moment.
///
/// The archiver finds clusters only this way, and never by name. So it can distinguish clusters with the same name, and
/// a node that does not answer costs one timeout, however many clusters it has.
struct FleetSurvey: Sendable {
    private static let timeout = Duration.seconds(5)

    /// The clusters that have a member that runs, or can be started again.
    var clusters: [ClusterView]
    /// The nodes that have answered.
    var answered: Set<NodeName>
    var silent: [SilentNode]
    /// The known clusters that are gone, and whose deletion a node confirms. Absence alone may be a loss.
    var deleted: [ClusterID] = []

    /// Queries the nodes for their clusters.
    ///
    /// - Parameters:
    ///   - names: the clusters that matter; `nil` for all.
    ///   - known: the clusters that were found before, and are not known to be deleted.
    ///   - previous: returns the previous survey's mark for a cluster.
    /// - Throws: `FlotillaError` if no node answers.
    static func conduct(
        with client: FlotillaClient, of names: Set<ClusterName>?, known: [ClusterView],
        previous: (ClusterID) -> LogMark?
    ) async throws -> FleetSurvey {
        let time = Date.now
        let list = try await client.clusterList(timeout: timeout)
        let nodes = try await client.nodes(timeout: timeout)
        let wanted = list.clusters.filter {
            [.running, .stopped].contains(list.presence(of: $0.id)) && names?.contains($0.name) ?? true
        }
        let summarized = Set(list.servers.values.joined().map(\.node))
        let older = list.nodes.subtracting(summarized).intersection(wanted.flatMap { $0.members.map(\.node) })
        let olderReports = await reports(ofOlderNodes: nodes.filter { older.contains($0.name) }.map(\.address), client)
        let views = wanted.compactMap { cluster -> ClusterView? in
            let reports =
                list.servers[cluster.id, default: []].compactMap { MemberReport($0, among: nodes) }
                + cluster.members.compactMap { olderReports[$0] }
            // A cluster without voters is being restored, and has only a part of its data.
            guard reports.isEmpty || reports.contains(where: { $0.voters > 0 }) else { return nil }
            let ordered = reports.sorted { $0.place.id < $1.place.id }
            return ClusterView(cluster, reports: ordered, at: time, previous: previous(cluster.id))
        }
        let found = Set(views.map(\.id))
        let deleted = try await deleted(
            among: known.filter { !found.contains($0.id) }, asking: nodes.filter { list.nodes.contains($0.name) },
            client)
        return FleetSurvey(clusters: views, answered: list.nodes, silent: list.silent, deleted: deleted)
    }

    private static func deleted(
        among absent: [ClusterView], asking nodes: [Hello.Node], _ client: FlotillaClient
    ) async throws -> [ClusterID] {
        let deadline = NIODeadline.now() + TimeAmount(timeout)
        return try await inParallel(absent) { view -> ClusterID? in
            for node in nodes where view.nodes.contains(node.name) {
                // A node that fails now is asked again in the next survey.
                let knows = try? await client.knowsDeletion(
                    of: view.id, named: view.name, at: node.address, by: deadline)
                if knows == true { return view.id }
            }
            return nil
        }.compactMap { $0 }
    }

    /// Nodes before release 0.3 list clusters only. Their overviews have the rest.
    private static func reports(
        ofOlderNodes addresses: [NodeAddress], _ client: FlotillaClient
    ) async -> [ServerID: MemberReport] {
        await withTaskGroup(of: [MemberReport].self) { group in
            for address in addresses {
                group.addTask {
                    // The members of a node that fails now count as silent.
                    let servers = try? await client.overview(at: address, timeout: timeout).servers
                    return servers?.compactMap { MemberReport($0, at: address) } ?? []
                }
            }
            return await group.reduce(into: [:]) { all, reports in
                for report in reports { all[report.place.id] = report }
            }
        }
    }
}

extension MemberReport {
    /// `nil` if the server is not a running member, or if its node is not in `nodes`.
    fileprivate init?(_ server: ServerSummary, among nodes: [Hello.Node]) {
        // The configuration may have an address from which the node has moved, and two nodes may have one name.
        let identity = server.configuration.member(server.uid)?.nodeID
        let node = nodes.first { $0.id == identity } ?? nodes.first { $0.name == server.node }
        guard let address = node?.address, ![.stopped, .lost, .removed].contains(server.state) else { return nil }
        self.init(
            place: ServerPlace(id: server.id, uid: server.uid, address: address), term: server.term,
            last: AppliedEntry(index: server.lastIndex, term: server.lastTerm), applied: server.applied,
            leader: server.leader, hasVote: server.configuration.isVoter(server.uid),
            voters: server.configuration.voters.count)
    }

    /// `nil` if the server is not a running member.
    fileprivate init?(_ server: NodeOverview.Server, at address: NodeAddress) {
        guard !["stopped", "lost", "removed"].contains(server.state) else { return nil }
        func value(_ name: String) -> UInt64 { server.values.first { $0.name == name }?.value ?? 0 }
        self.init(
            place: ServerPlace(id: server.id, uid: server.uid, address: address), term: Term(value("term")),
            last: AppliedEntry(index: LogIndex(value("last_index")), term: Term(value("last_term"))),
            applied: LogIndex(value("applied_index")), leader: server.leader,
            hasVote: !["nonVoter", "promotable"].contains(server.state), voters: Int(clamping: value("voters")))
    }
}
