import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaFleet
import FlotillaWire

struct RebalanceCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "rebalance",
        abstract: "Spreads members over zones and nodes, and then leaders over nodes.",
        discussion: """
            Use this command after adding or restarting nodes. Moving a member copies its data to another node while \
            the cluster stays available. If the command is interrupted, run it again.

            Nodes that are down keep their members. A node receives no members if it is being decommissioned, is \
            running without its data directory, or would use more than 80% of its space for data. Leadership is not transferred \
            to drained nodes, and goes to nodes with 'lead: last-resort' only if there is no alternative.
            """)

    @Flag(help: "Only transfer leadership, which copies no data.") var leadersOnly = false
    @Option(
        help: ArgumentHelp(
            "Move members only among these nodes (default: all nodes).",
            valueName: "n1,n2,n3"))
    var nodes: [String] = []
    @Option(help: ArgumentHelp("The number of clusters to move at a time.", valueName: "number")) var parallel = 4
    @Flag(help: "Only print what would be moved.") var dryRun = false
    @OptionGroup var global: GlobalOptions

    func validate() throws {
        _ = try GlobalOptions.nodes(nodes, of: "--nodes")
        try ParallelOption.check(parallel)
    }

    func execute(_ context: ControlContext) async throws {
        let nodes = try await global.nodes(nodes, of: "--nodes", context)
        let (members, leaders) = try await global.withClient(context) { client in
            var state = try await client.fleetState()
            try state.checkTargets(nodes)
            warn(state, context)
            var members = MemberMoves()
            let plan = leadersOnly ? nil : MemberPlan(state, on: nodes)
            let planned = plan?.moves ?? []
            for node in state.nodes where plan != nil && state.isCandidate(node) {
                context.errors.line("flotilla: skipped: \(Eligibility.Obstacle.candidate.reason(on: node.node.name))")
            }
            for (cluster, reason) in plan?.skipped ?? [] {
                context.errors.line("flotilla: \(cluster) keeps its members: \(reason)")
            }
            for node in plan?.nodesWithoutZone ?? [] {
                context.errors.line("flotilla: members are not spread over zones, because node \(node) has no zone")
            }
            if dryRun {
                try members.report(planned: planned, leaders: LeaderPlan(evenlyIn: state).moves, context, global.output)
                return (members, LeaderTransfers())
            }
            if !planned.isEmpty {
                try await members.make(planned, atOnce: parallel, client, state, context, global.output)
                state = try await client.fleetState()
            }
            return (members, try await client.transfer(LeaderPlan(evenlyIn: state).moves))
        }
        if dryRun { return }
        if global.output == .text {
            context.output.line(
                "moved \(members.done.count.counted("member")) and \(leaders.moved.counted("leader"))")
        }
        try members.report(context, global.output)
        try leaders.check()
    }

    /// Warns of clusters that may have one member too many. Below the format level that records moves, an interrupted
    /// move leaves an extra member.
    private func warn(_ state: FleetState, _ context: ControlContext) {
        let even = state.clusters.filter {
            $0.leading?["format_level"] ?? 0 == 0 && ($0.leading?["voters"] ?? 1).isMultiple(of: 2)
        }.map(\.name.description)
        guard !even.isEmpty else { return }
        let names = even.prefix(10).joined(separator: " ") + (even.count > 10 ? " …" : "")
        context.errors.line(
            "flotilla: these clusters have an even number of voters, possibly after an interrupted move. The "
                + "extra voter adds no fault tolerance; remove it with 'flotilla member remove': \(names)")
    }
}
