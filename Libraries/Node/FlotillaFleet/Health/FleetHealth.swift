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
                && !cluster.servers.allSatisfy { $0.state == "removed" }
        }
        var found = Self.problemsOfObservation(fleet)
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
