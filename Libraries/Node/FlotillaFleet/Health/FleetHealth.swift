import FlotillaWire

/// The problems of a fleet. This type is the only definition of health: `flotilla health`, the status page and the
/// exporter all report its list.
///
/// A missing observation is a problem of its own, so unknown is never healthy.
package struct FleetHealth: Sendable {
    /// The failures followed by the warnings, in the order of their codes.
    package let problems: [HealthProblem]
    /// The number of clusters that were checked.
    package let clusterCount: Int

    package var failures: [HealthProblem] { problems.filter { $0.severity == .failure } }
    package var warnings: [HealthProblem] { problems.filter { $0.severity == .warning } }

    package init(_ fleet: ObservedFleet) {
        // Only the catalogue knows whether a cluster of which only removed members remain was deleted or lost.
        let clusters = fleet.clusters.filter { cluster in
            !cluster.isReplaced && !cluster.servers.contains { $0.membership?.isEnding == true }
                && !cluster.servers.allSatisfy { $0.status == .removed }
        }
        var found = Self.problemsOfObservation(fleet) + Self.sharedAddresses(fleet) + Self.separateFleets(fleet)
        for node in fleet.nodes { found += NodeHealth(node, in: fleet).problems }
        for node in fleet.nodes.lackingZone {
            let text = "node \(node) has no zone, so members are not spread over the zones of the other nodes"
            found.append(HealthProblem(.zoneMissing, node: "\(node)", text))
        }
        for cluster in clusters { found += ClusterHealth(cluster, in: fleet).problems }
        let groups = Dictionary(grouping: found, by: \.code)
        problems = HealthProblem.Code.allCases.flatMap { groups[$0] ?? [] }
        clusterCount = clusters.count
    }

    private static func problemsOfObservation(_ fleet: ObservedFleet) -> [HealthProblem] {
        var problems = fleet.silentNodes.map { HealthProblem(.unreachable, node: $0.name?.description, $0.reason) }
        // While a node is down, a silent endpoint is probably another address of that node.
        let code: HealthProblem.Code = problems.isEmpty ? .unreachable : .unidentifiedEndpoint
        problems += fleet.silentEndpoints.map { HealthProblem(code, node: "\($0.address)", $0.reason) }
        if !problems.isEmpty {
            problems.append(HealthProblem(.incomplete, "clusters hosted only on unreachable nodes were not checked"))
        }
        problems += fleet.observation.gaps.map { HealthProblem(.incomplete, $0) }
        problems += fleet.candidates.map {
            HealthProblem(.candidateDisk, node: "\($0)", Eligibility.Obstacle.candidate.reason(on: $0))
        }
        return problems
            + fleet.observation.lostClusters.map {
                fleet.observation.silent.isEmpty
                    ? HealthProblem(.clusterLost, cluster: $0, "cluster \($0) has no members left")
                    : HealthProblem(.noLeader, cluster: $0, "cluster \($0) has no member on a reachable node")
            }
    }

    private static func sharedAddresses(_ fleet: ObservedFleet) -> [HealthProblem] {
        // A running node that has not responded may be hidden behind another node's address.
        let hidden = fleet.silentNodes.compactMap(\.name).filter { name in fleet.nodes.contains { $0.reaches(name) } }
        let running =
            fleet.nodes.map { ($0.node.name, $0.node.address) }
            + hidden.compactMap { fleet.observation.roster?.currentDisk(of: $0) }.map { ($0.name, $0.address) }
        return Dictionary(grouping: running) { "\($0.1)" }.filter { $0.value.count > 1 }.sorted { $0.key < $1.key }.map
        {
            HealthProblem(
                .sharedAddress, "nodes \($0.value.map(\.0).sorted().listed) all advertise the address \($0.key)")
        }
    }

    private static func separateFleets(_ fleet: ObservedFleet) -> [HealthProblem] {
        var groups: [Set<NodeName>] = []
        for node in fleet.nodes {
            let known = Set(node.peers.map(\.name) + [node.node.name])
            let joined = groups.filter { !$0.isDisjoint(with: known) }.reduce(known) { $0.union($1) }
            groups = groups.filter { $0.isDisjoint(with: known) } + [joined]
        }
        guard groups.count > 1 else { return [] }
        let lists = groups.map { $0.sorted().listed }.sorted().joined(separator: "; ")
        return [HealthProblem(.separateFleets, "the nodes form \(groups.count) fleets that have never met: \(lists)")]
    }
}

extension Sequence where Element: CustomStringConvertible {
    var listed: String { map(\.description).joined(separator: ", ") }
}

extension [NodeOverview] {
    /// The nodes that have no zone, if another node has a zone.
    package var lackingZone: [NodeName] {
        allSatisfy(\.zone.isEmpty) ? [] : filter(\.zone.isEmpty).map(\.node.name)
    }
}
