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
        subcommands: [Start.self, List.self, ResizeCommand.self, DeleteClusterCommand.self, ForgetClusterCommand.self])

    struct Start: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Starts a cluster and waits until it has a leader.",
            discussion: """
                It fails if the fleet has a cluster of this name, even on nodes that are down. Without --members the fleet \
                chooses nodes that are up, in as many zones as possible, and manages the cluster from then on. With --members \
                the cluster is pinned, and starts even while the catalogue of names has no leader.
                """)

        @Argument(help: "The cluster's name.") var name: String
        @OptionGroup var kind: MachineOptions
        @Option(help: ArgumentHelp("The nodes that are to have a member.", valueName: "n1,n2,n3")) var members: String?
        @Option(help: ArgumentHelp("How many members, without --members (default: 3).", valueName: "number"))
        var size: Int?
        @Option(
            help: ArgumentHelp(
                "Start so many clusters, NAME-1 and so on. The endpoints that answer are asked in turn, and lead them.",
                valueName: "number"))
        var count: Int?
        @OptionGroup var global: GlobalOptions

        func validate() throws {
            do { _ = try ClusterName(name) } catch { throw ValidationError("\(error)") }
            _ = try GlobalOptions.nodes(members, of: "--members")
            guard members == nil || size == nil else {
                throw ValidationError("--members and --size exclude each other")
            }
            guard (1...Limits.members).contains(size ?? 1) else {
                throw ValidationError("--size: 1 to \(Limits.members)")
            }
            guard count.map({ (1...1_000_000).contains($0) }) ?? true else {
                throw ValidationError("--count: 1 to 1000000")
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

        /// The endpoints that answer, or else the nodes that were found through them. There is at least one.
        private func endpointsUp(_ context: ControlContext) async throws -> [NodeAddress] {
            let reached = try await global.withClient(context) { try await $0.nodes() }.map(\.address)
            let endpoints = try global.addresses(context).filter(reached.contains)
            return endpoints.isEmpty ? reached : endpoints
        }

        private func noteMissing(_ started: [ClusterStarted], _ context: ControlContext) {
            let late = started.flatMap(\.notStarted).map(\.description).joined(separator: " ")
            if !late.isEmpty { context.errors.line("flotilla: not started yet, the others will do it: \(late)") }
            let silent = Set(started.flatMap(\.silent)).sorted().map(\.description).joined(separator: " ")
            guard !silent.isEmpty else { return }
            context.errors.line(
                "flotilla: these nodes did not say whether they have a cluster of the same name: \(silent)")
        }
    }

    struct List: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Lists the clusters of all nodes: name, machine, leader, members.",
            discussion: """
                A cluster with too few voters is marked short, with what it waits for. \
                One without a running member is marked stopped, lost or removed. Clusters that share a name, or have lost all members, are \
                named on standard error. Exits with 5 when a node did not answer: clusters that only this node hosts are missing. With a single \
                endpoint on this host, as health checks have it, that is only a warning.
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
                    let note =
                        presence == .running
                        ? list.shortage(of: cluster.id).map { "\tshort: \($0)" } ?? "" : "\t\(presence)"
                    context.output.line(
                        "\(cluster.name)\t\(cluster.machine)\t\(cluster.leader.text)\t\(members)\(note)")
                }
            }
            noteDuplicates(in: list, context)
            guard list.silent.isEmpty else {
                let silent = list.silent.map(\.description).joined(separator: "; ")
                let warning = "clusters that only these nodes have are not listed: \(silent)"
                // A health check of this node must not fail because another node is down.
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
        commandName: "leader", abstract: "Prints the leader as server@node; exits with 4 when none is known.")

    @Flag(help: "Wait until there is a leader.") var wait = false
    @OptionGroup var global: GlobalOptions

    func execute(_ context: ControlContext) async throws {
        let located = try await global.withClient(context) { client in
            try await client.cluster(global.clusterName(), of: Counter.self).location(waiting: wait)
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
        commandName: "transfer-leadership", abstract: "Hands leadership over to the member on a node.")

    @Argument(help: "The node whose member is to lead.") var node: String
    @OptionGroup var global: GlobalOptions

    func execute(_ context: ControlContext) async throws {
        let name = try await global.node(node, context)
        let leader = try await global.withClient(context) { client in
            let cluster = client.cluster(try global.clusterName(), of: Counter.self)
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

    @Argument(help: "The node whose member is to stand for election.") var node: String
    @OptionGroup var global: GlobalOptions

    func execute(_ context: ControlContext) async throws {
        let name = try await global.node(node, context)
        try await global.withClient(context) { client in
            try await client.cluster(global.clusterName(), of: Counter.self).triggerElection(on: name)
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
        commandName: "snapshot", abstract: "Has a member of a cluster take a snapshot now.")

    @Argument(help: "The cluster; that of --cluster by default.") var name: String?
    @Option(help: "The node whose member is to take it; the leader's by default.") var node: String?
    @OptionGroup var global: GlobalOptions

    func validate() throws {
        guard let name, let other = global.givenCluster, other != name else { return }
        throw ValidationError("two clusters are named, \(name) and with --cluster \(other)")
    }

    func execute(_ context: ControlContext) async throws {
        let cluster = try ClusterName(name ?? global.cluster)
        let node = try await global.node(ifGiven: node, context)
        try await global.withClient(context, about: name) { client in
            try await client.cluster(cluster, of: Counter.self).takeSnapshot(on: node)
        }
        if global.output == .json {
            try context.json(["cluster": cluster.description])
        } else {
            context.output.line("ok")
        }
    }
}

extension ServerID? {
    /// The name, or a dash.
    var text: String { self?.description ?? "-" }
}
