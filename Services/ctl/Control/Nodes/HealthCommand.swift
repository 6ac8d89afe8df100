import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaText
import FlotillaWire

struct HealthCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "health",
        abstract: "Checks the fleet. Exits with 0 only if all nodes respond and every cluster has a leader.",
        discussion: """
            A node must use the data directory that the fleet expects, and a leader must be confirmed by a majority \
            of its cluster's voters. The command prints one line for each problem and exits with 1. It exits with 4 \
            if no node is reachable.
            """)

    @OptionGroup var global: GlobalOptions

    private struct View: Encodable {
        var healthy: Bool
        var nodes: Int
        var clusters: Int
        var problems: [HealthProblem]
    }

    func execute(_ context: ControlContext) async throws {
        let view = try await global.withClient(context) { try await check($0) }
        if global.output == .json {
            try context.json(view)
        } else if view.healthy {
            context.output.line("healthy: \(view.nodes.counted("node")), \(view.clusters.counted("cluster"))")
        } else {
            for problem in view.problems { context.output.line(VisibleText.line(problem.message)) }
        }
        guard view.healthy else {
            throw ControlFailure(
                ControlFailure.refused, "the fleet is not healthy: \(view.problems.count.counted("problem"))",
                code: .checkFailed)
        }
    }

    private func check(_ client: FlotillaClient) async throws -> View {
        // The requests run concurrently, so that an unresponsive node delays the command only once.
        async let (listed, shown, roster) = (client.clusterList(), client.overviews(), client.roster())
        let (list, overviews) = try await (listed, shown)
        let silent = list.silent + overviews.silent
        let state = FleetState(nodes: overviews.nodes, silent: silent, clusters: [], roster: try await roster)
        let clusters = ClusterHealth(
            list, fullNodes: Set(state.nodes.filter { $0["out_of_room"] == 1 }.map(\.node.name)))
        var problems = HealthProblem.ofNodes(in: state, listed: list.nodes) + clusters.problems
        if silent.isEmpty {
            problems += try await lostClusters(besides: list, leftovers: clusters.leftovers, client)
        } else {
            problems.append(.incomplete("clusters hosted only on unreachable nodes were not checked"))
        }
        return View(healthy: problems.isEmpty, nodes: list.nodes.count, clusters: clusters.count, problems: problems)
    }

    /// Asks the catalogue for clusters that exist although no node has a member.
    private func lostClusters(
        besides list: FlotillaClient.ClusterList, leftovers: [ClusterName], _ client: FlotillaClient
    ) async throws -> [HealthProblem] {
        let unlisted: [ClusterName]
        do { unlisted = try await client.lostClusters(besides: list.clusters.map(\.name)) } catch let error
            as FlotillaError
        {
            return [.incomplete("could not check for clusters that have no members left: \(error.message)")]
        }
        let undeleted = try await inParallel(leftovers) { name -> ClusterName? in
            let absence = FlotillaError(.unknownCluster, "only removed members are left")
            return await client.doubting(absence, about: name) == absence ? nil : name
        }
        return (unlisted + undeleted.compactMap(\.self)).map {
            HealthProblem(code: .clusterLost, cluster: "\($0)", message: "cluster \($0) has no members left")
        }
    }
}
