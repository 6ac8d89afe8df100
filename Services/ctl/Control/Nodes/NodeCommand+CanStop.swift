import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaFleet
import FlotillaWire

extension NodeCommand {
    struct CanStop: OperatorCommand {
        static let configuration = CommandConfiguration(
            commandName: "can-stop",
            abstract: "Checks whether nodes can be stopped safely. Exits with 0 only if they can.",
            discussion: """
                Nodes can be stopped if every cluster with a voter on those nodes has an up-to-date majority on other \
                nodes, and if every cluster that accepts writes now would still accept them. The command lists the \
                clusters that would fail. To restart or upgrade nodes, run these commands for one node at a time, on \
                that node's host:

                flotilla node can-stop n2 --wait &&
                flotilla node drain n2 &&
                systemctl restart flotilla-node@n2 &&
                flotilla node ready n2 --wait
                """)

        @Argument(help: ArgumentHelp("The names or addresses of the nodes that are to stop together.", valueName: "n1"))
        var nodes: [String] = []
        @Option(help: "Check all nodes of this zone.") var zone: String?
        @Flag(help: "Wait until the nodes can be stopped, up to --timeout (default: 10 minutes).") var wait = false
        @Flag(help: "Ignore clusters with one or two voters, which lose quorum when any voter stops.")
        var ignoreSmall = false
        @OptionGroup var global: GlobalOptions

        func validate() throws {
            guard !nodes.isEmpty || zone != nil else { throw ValidationError("name a node, or use --zone") }
            guard zone != "" else { throw ValidationError("--zone: the name is empty") }
            do { for node in nodes { _ = try NodeName(node) } } catch { throw ValidationError("\(error)") }
        }

        func execute(_ context: ControlContext) async throws {
            var named: Set<NodeName> = []
            for node in nodes { named.insert(try await global.node(node, context)) }
            let (names, check) = try await global.withClient(context) { client in
                let timeout = wait ? global.givenDuration ?? .seconds(600) : .zero
                return try await self.check(named, client, until: .now + timeout, context)
            }
            let (obstacles, title) = (hindering(check), names.map(\.description).joined(separator: ", "))
            if global.output == .json {
                try context.json(CanStopView(names, check, obstacles))
            } else {
                for obstacle in obstacles { context.output.line("\(obstacle)") }
                let subject = names.count == 1 ? "it leads" : "they lead"
                let leads = check.leaders == 0 ? "" : "; \(subject) \(check.leaders.counted("cluster"))"
                if obstacles.isEmpty { context.output.line("\(title) may stop\(leads)") }
            }
            guard !obstacles.isEmpty else { return }
            let harm = obstacles.contains { $0.kind == .noWrites } ? "reject writes" : "have no working majority"
            throw ControlFailure(
                ControlFailure.refused, "\(title) must not stop: \(obstacles.count.counted("cluster")) would \(harm)",
                code: .checkFailed)
        }

        private func hindering(_ check: StopCheck) -> [StopCheck.Obstacle] {
            check.obstacles.filter { !ignoreSmall || !$0.isSmall }
        }

        /// Returns the named nodes and the running nodes of the zone, sorted by name.
        ///
        /// - Throws: `ControlFailure` if a node that is to be stopped has not responded, because its members are
        ///   unknown. A node of the zone is exempt if no other node reaches that node either.
        private func stopping(_ named: Set<NodeName>, in fleet: ObservedFleet) throws -> [NodeName] {
            let listed = fleet.observation.roster?.nodes.filter { $0.mark.mayHaveServers && $0.zone == zone } ?? []
            let running = listed.map(\.name).filter { name in
                zone != nil && fleet[name] == nil && fleet.nodes.contains { $0.reaches(name) }
            }
            let inZone = fleet.nodes.filter { $0.zone == zone }.map(\.node.name) + running
            if let zone, inZone.isEmpty {
                throw ControlFailure(ControlFailure.unavailable, "no running node is in the zone \(zone)")
            }
            let names = named.union(inZone).sorted()
            guard let name = names.first(where: { fleet[$0] == nil }) else { return names }
            let reason = fleet.silentNodes.first { $0.name == name }?.reason
            throw ControlFailure(ControlFailure.unavailable, reason ?? "no reachable node knows a node named \(name)")
        }

        /// Checks whether the nodes can be stopped, and repeats the check until `end` while the obstacles may be
        /// temporary. Prints which cluster it is waiting for.
        private func check(
            _ named: Set<NodeName>, _ client: FlotillaClient, until end: ContinuousClock.Instant,
            _ context: ControlContext
        ) async throws -> ([NodeName], StopCheck) {
            var earlier: ObservedFleet?
            var told = (text: "", next: ContinuousClock.now)
            while true {
                let fleet = ObservedFleet(try await client.observeReachableFleet())
                let names = try stopping(named, in: fleet)
                let check = StopCheck(stopping: Set(names), in: fleet, after: earlier ?? fleet)
                let hindering = hindering(check)
                if hindering.isEmpty { return (names, check) }
                // In a busy cluster, only a second observation shows whether a member keeps up with its leader.
                guard exchange(&earlier, with: fleet) != nil else {
                    try await Task.sleep(for: .milliseconds(250))
                    continue
                }
                if hindering.contains(where: { $0.kind == .smallCluster }) || .now >= end { return (names, check) }
                let others = hindering.count > 1 ? " (and for \((hindering.count - 1).counted("other cluster")))" : ""
                let text = "flotilla: waiting for \(hindering[0])\(others)"
                if text != told.text, .now >= told.next {
                    context.errors.line(text)
                    told = (text, .now + .seconds(5))
                }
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

    /// The names of the nodes, separated by commas.
    var node: String
    var can_stop: Bool
    /// The number of clusters whose leader is on one of the nodes.
    var leaders: Int
    var obstacles: [Obstacle]

    init(_ names: [NodeName], _ check: StopCheck, _ obstacles: [StopCheck.Obstacle]) {
        node = names.map(\.description).joined(separator: ",")
        can_stop = obstacles.isEmpty
        leaders = check.leaders
        self.obstacles = obstacles.map { Obstacle(cluster: $0.cluster, reason: $0.reason) }
    }
}
