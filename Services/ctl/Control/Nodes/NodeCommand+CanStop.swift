import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

extension NodeCommand {
    struct CanStop: ControlCommand {
        static let configuration = CommandConfiguration(
            commandName: "can-stop",
            abstract: "Checks whether a node can be stopped safely. Exits with 0 only if it can.",
            discussion: """
                A node can be stopped if every cluster with a voter on that node has an up-to-date majority on other \
                nodes. The command lists the clusters that would lose quorum. To restart or upgrade nodes, run these \
                commands for one node at a time, on that node's host:

                flotilla node can-stop n2 --wait &&
                flotilla node drain n2 &&
                systemctl restart flotilla-node@n2 &&
                flotilla node ready n2 --wait
                """)

        @OptionGroup var target: Target
        @Flag(help: "Wait until the node can be stopped, up to --timeout (default: 10 minutes).") var wait = false
        @Flag(help: "Ignore clusters with one or two voters, which lose quorum when any voter stops.")
        var ignoreSmall = false
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            let name = try await global.node(target.node, context)
            let check = try await global.withClient(context) { client in
                let patience = wait ? global.givenDuration ?? .seconds(600) : .zero
                return try await self.check(name, client, until: .now + patience, context)
            }
            let obstacles = hindering(check)
            if global.output == .json {
                try context.json(CanStopView(name, check, obstacles))
            } else {
                for obstacle in obstacles { context.output.line("\(obstacle)") }
                let leads = check.leaders == 0 ? "" : "; it leads \(check.leaders.counted("cluster"))"
                if obstacles.isEmpty { context.output.line("\(name) may stop\(leads)") }
            }
            guard obstacles.isEmpty else {
                throw ControlFailure(
                    ControlFailure.refused,
                    "\(name) must not stop: \(obstacles.count.counted("cluster")) would have no leader",
                    code: .checkFailed)
            }
        }

        private func hindering(_ check: StopCheck) -> [StopCheck.Obstacle] {
            check.obstacles.filter { !ignoreSmall || !$0.isSmall }
        }

        /// Checks whether the node can be stopped, and repeats the check until `end` while the obstacles may be
        /// temporary. Prints which cluster it is waiting for.
        private func check(
            _ name: NodeName, _ client: FlotillaClient, until end: ContinuousClock.Instant, _ context: ControlContext
        ) async throws -> StopCheck {
            var earlier = try await client.fleetState()
            var told = (text: "", next: ContinuousClock.now)
            while true {
                let state = try await client.fleetState()
                let node = try state.answer(of: name)
                let check = StopCheck(node, in: state, after: earlier)
                let hindering = hindering(check)
                if hindering.isEmpty || hindering.contains(where: \.isSmall) || .now >= end { return check }
                let others = hindering.count > 1 ? " (and for \((hindering.count - 1).counted("other cluster")))" : ""
                let text = "flotilla: waiting for \(hindering[0])\(others)"
                if text != told.text, .now >= told.next {
                    context.errors.line(text)
                    told = (text, .now + .seconds(5))
                }
                earlier = state
                try await Task.sleep(for: .milliseconds(500))
            }
        }
    }
}

/// What `node can-stop` prints as JSON.
private struct CanStopView: Encodable {
    struct Obstacle: Encodable {
        var cluster: String
        var reason: String
    }

    var node: String
    var can_stop: Bool
    /// The number of clusters whose leader is on the node.
    var leaders: Int
    var obstacles: [Obstacle]

    init(_ name: NodeName, _ check: StopCheck, _ obstacles: [StopCheck.Obstacle]) {
        node = name.description
        can_stop = obstacles.isEmpty
        leaders = check.leaders
        self.obstacles = obstacles.map { Obstacle(cluster: $0.cluster.description, reason: $0.reason) }
    }
}
