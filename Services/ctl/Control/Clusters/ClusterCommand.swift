import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import Synchronization

struct ClusterCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cluster", abstract: "Starts, lists, resizes and deletes clusters.",
        subcommands: [
            Start.self, List.self, ResizeCommand.self, UnfreezeCommand.self, DeleteClusterCommand.self,
            ForgetClusterCommand.self,
        ])

    struct Start: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Creates a cluster and waits until it has a leader.",
            discussion: """
                The command fails if the fleet already has a cluster with this name, even on nodes that are down.

                Without --members, the cluster is managed: the fleet places its members on running nodes in as many \
                zones as possible, and moves them off failed nodes. With --members, the cluster is pinned: the fleet \
                does not move its members. A pinned cluster can be created even while the fleet's catalogue of cluster \
                names has no leader.
                """)

        @Argument(help: "The cluster's name.") var name: String
        @OptionGroup var kind: MachineOptions
        @Option(help: ArgumentHelp("Pin the cluster's members to these nodes.", valueName: "n1,n2,n3"))
        var members: [String] = []
        @Option(help: ArgumentHelp("The number of members of a managed cluster (default: 3).", valueName: "number"))
        var size: Int?
        @Option(
            help: ArgumentHelp(
                "Create this many clusters, named NAME-1, NAME-2 and so on. The requests are spread over the "
                    + "reachable endpoints.",
                valueName: "number"))
        var count: Int?
        @OptionGroup var global: GlobalOptions

        func validate() throws {
            do { _ = try ClusterName(name) } catch { throw ValidationError("\(error)") }
            _ = try GlobalOptions.nodes(members, of: "--members")
            guard members.isEmpty || size == nil else {
                throw ValidationError("--members and --size can't be used together")
            }
            guard (1...Limits.members).contains(size ?? 1) else {
                throw ValidationError("--size must be 1 to \(Limits.members)")
            }
            guard count.map({ (1...1_000_000).contains($0) }) ?? true else {
                throw ValidationError("--count must be 1 to 1000000")
            }
        }

        private func start(
            _ name: ClusterName, on nodes: [NodeName]?, _ client: FlotillaClient
        ) async throws -> ClusterStarted {
            let settings = try kind.configuration()
            guard let nodes else {
                return try await client.startCluster(name, machine: kind.machine, settings: settings, size: size ?? 3)
            }
            return try await client.startCluster(name, machine: kind.machine, settings: settings, nodes: nodes)
        }

        func execute(_ context: ControlContext) async throws {
            let name = try ClusterName(name)
            let nodes = try await global.nodes(members, of: "--members", context)
            if let count { return try await start(count, on: nodes, context) }
            let started = try await global.withClient(context) { try await start(name, on: nodes, $0) }
            if global.output == .json {
                try context.json(StartedView(started))
            } else {
                context.output.line(
                    "started \(started.started.map(\.description).joined(separator: " ")), leader \(started.leader)")
            }
            noteMissing([started], context)
        }

        private func start(_ count: Int, on nodes: [NodeName]?, _ context: ControlContext) async throws {
            let names = try GlobalOptions.names(name, count: count)
            let addresses = try await endpointsUp(context)
            let shares = addresses.indices.map { first in
                (addresses[first], stride(from: first, to: count, by: addresses.count).map { names[$0] })
            }
            let done = Mutex(0)
            let started: [ClusterStarted]
            do {
                started = try await inParallel(shares) { address, share in
                    try await global.withClient(context, at: [address]) { client in
                        try await inParallel(share) { name in
                            let started = try await start(name, on: nodes, client)
                            done.withLock { $0 += 1 }
                            return started
                        }
                    }
                }.flatMap { $0 }
            } catch {
                let number = done.withLock { $0 }
                guard number > 0 else { throw error }
                throw ControlFailure(error).following("\(number) of \(count) clusters are started")
            }
            if global.output == .json {
                try context.json(started.map { StartedView($0) })
            } else {
                context.output.line("started \(count) clusters, \(name)-1 to \(name)-\(count)")
            }
            noteMissing(started, context)
        }

        /// Returns the configured endpoints that are reachable. If none of their addresses matches a reachable node,
        /// returns the addresses of all reachable nodes. The result is never empty.
        private func endpointsUp(_ context: ControlContext) async throws -> [NodeAddress] {
            let reached = try await global.withClient(context) { try await $0.nodes() }.map(\.address)
            let endpoints = try global.addresses(context).filter(reached.contains)
            return endpoints.isEmpty ? reached : endpoints
        }

        private func noteMissing(_ started: [ClusterStarted], _ context: ControlContext) {
            let late = started.flatMap(\.notStarted).map(\.description).joined(separator: " ")
            if !late.isEmpty {
                context.errors.line(
                    "flotilla: these members have not started yet, and will be started automatically: \(late)")
            }
            let silent = Set(started.flatMap(\.silent)).sorted().map(\.description).joined(separator: " ")
            guard !silent.isEmpty else { return }
            context.errors.line(
                "flotilla: could not check these nodes for a cluster of the same name: \(silent)")
        }
    }

    struct List: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Lists all clusters with their name, state machine, leader and members.",
            discussion: """
                An under-replicated cluster (one with too few voters) is marked 'short', followed by the reason. A \
                cluster with no running member is marked 'stopped', 'lost' or 'removed'. Clusters that share a name or \
                have no members left are reported on standard error.

                Exits with 5 if a node did not respond, because clusters hosted only on that node are missing from the \
                list. If --endpoints is a single localhost address, as in a health check, this is only a warning.
                """)

        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            let list = try await global.withClient(context) { client in
                let list = try await client.clusterList()
                try await client.warnOfLostClusters(besides: list.clusters.map(\.name), silent: list.silent, context)
                return list
            }
            if global.output == .json {
                try context.json(list.clusters.map { ClusterView($0, in: list) })
            } else {
                for cluster in list.clusters {
                    let members = cluster.members.map(\.description).joined(separator: ",")
                    let presence = list.presence(of: cluster.id)
                    let trouble =
                        list.isFrozen(cluster.id)
                        ? "\tfrozen"
                        : list.shortage(of: cluster.id).map { "\tshort: \($0)" }
                            ?? list.obstacle(of: cluster.id).map { "\tblocked: \($0)" }
                    let note = presence == .running ? trouble ?? "" : "\t\(presence)"
                    context.output.line(
                        "\(cluster.name)\t\(cluster.machine)\t\(cluster.leader.text)\t\(members)\(note)")
                }
            }
            noteDuplicates(in: list, context)
            guard list.silent.isEmpty else {
                let silent = list.silent.map(\.description).joined(separator: "; ")
                let warning = "clusters hosted only on these unreachable nodes are not listed: \(silent)"
                // Only warn if the command is used as a local health check, which must not fail because another node is
                // down.
                if global.isHealthCheck { return context.errors.line("flotilla: \(warning)") }
                throw ControlFailure(ControlFailure.incomplete, warning)
            }
        }

        private func noteDuplicates(in list: FlotillaClient.ClusterList, _ context: ControlContext) {
            let living = list.clusters.filter { [.running, .stopped].contains(list.presence(of: $0.id)) }
            for (name, all) in Dictionary(grouping: living, by: \.name).sorted(by: { $0.key < $1.key })
            where all.count > 1 {
                let each = all.map { "\($0.id) on \($0.members.map(\.node.description).joined(separator: ","))" }
                context.errors.line(
                    "flotilla: \(all.count) clusters are named \(name); choose one with --id: \(each.joined(separator: "; "))"
                )
            }
        }
    }
}

struct LeaderCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "leader", abstract: "Prints the leader as cluster@node. Exits with 4 if no leader is known.")

    @Flag(help: "Wait until there is a leader.") var wait = false
    @OptionGroup var global: GlobalOptions

    func execute(_ context: ControlContext) async throws {
        let located = try await global.withClient(context) { client in
            try await client.anyCluster(global.clusterName()).location(waiting: wait)
        }
        guard let leader = located.leader.flatMap({ located.configuration.member($0)?.id }) else {
            throw FlotillaError(.noLeader, "no leader of \(global.cluster) is known")
        }
        if global.output == .json {
            try context.json(LeaderView(leader: leader.description, term: located.term.rawValue))
        } else {
            context.output.line(leader.description)
        }
    }
}

struct TransferLeadershipCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "transfer-leadership", abstract: "Transfers leadership to the member on a given node.")

    @Argument(help: "The node whose member should become leader.") var node: String
    @OptionGroup var global: GlobalOptions

    func execute(_ context: ControlContext) async throws {
        let name = try await global.node(node, context)
        let leader = try await global.withClient(context) { client in
            let cluster = client.anyCluster(try global.clusterName())
            try await cluster.transferLeadership(to: name)
            return ServerID(cluster: cluster.name, node: name)
        }
        if global.output == .json {
            try context.json(["leader": leader.description])
        } else {
            context.output.line(leader.description)
        }
    }
}

struct TriggerElectionCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "trigger-election", abstract: "Makes the member on a node start an election.")

    @Argument(help: "The node whose member should start the election.") var node: String
    @OptionGroup var global: GlobalOptions

    func execute(_ context: ControlContext) async throws {
        let name = try await global.node(node, context)
        try await global.withClient(context) { client in
            try await client.anyCluster(global.clusterName()).triggerElection(on: name)
        }
        if global.output == .json {
            try context.json(["node": name.description])
        } else {
            context.output.line("ok")
        }
    }
}

struct SnapshotCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "snapshot", abstract: "Makes a member of a cluster take a snapshot now.")

    @Argument(help: "The cluster's name (default: the value of --cluster).") var name: String?
    @Option(help: "The node whose member takes the snapshot (default: the leader's node).") var node: String?
    @OptionGroup var global: GlobalOptions

    func validate() throws {
        guard let name, let other = global.givenCluster, other != name else { return }
        throw ValidationError("the argument \(name) and --cluster \(other) name different clusters; specify only one")
    }

    func execute(_ context: ControlContext) async throws {
        let cluster = try ClusterName(name ?? global.cluster)
        let node = try await global.node(ifGiven: node, context)
        try await global.withClient(context, about: name) { client in
            do {
                try await client.anyCluster(cluster).takeSnapshot(on: node)
            } catch let error as FlotillaError where error.code == .timeout {
                throw ControlFailure(error).following("the snapshot may still be written")
            }
        }
        if global.output == .json {
            try context.json(["cluster": cluster.description])
        } else {
            context.output.line("ok")
        }
    }
}

extension ServerID? {
    /// The member's name for display, or `-` if the value is `nil`.
    var text: String { self?.description ?? "-" }
}
