import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaMachines
import FlotillaWire

struct ResizeCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "resize", abstract: "Sets a cluster's target number of voters, and makes the cluster managed.",
        discussion: """
            The command returns as soon as the target is stored. The cluster's leader then adds and removes members, \
            spreads them over zones, and moves them off failed nodes. 'flotilla cluster list' marks clusters that are \
            still under-replicated as 'short'. Adding or removing a member manually pins the cluster, which turns off \
            this automatic placement.
            """)

    @Argument(help: "The cluster's name.") var name: String?
    @Flag(help: "Resize all clusters except the default store (see 'flotilla store').") var all = false
    @Flag(help: "Resize all under-replicated clusters, for example after 'flotilla server shrink'.") var short = false
    @Option(help: ArgumentHelp("The number of voters (default: the cluster's current target).", valueName: "number"))
    var size: Int?
    @OptionGroup var global: GlobalOptions

    private struct View: Encodable, Sendable {
        var cluster: String
        var size: Int
    }

    func validate() throws {
        guard [name != nil, all, short].count(where: { $0 }) == 1 else {
            throw ValidationError("specify exactly one of a cluster name, --all and --short")
        }
        do { _ = try name.map { try ClusterName($0) } } catch { throw ValidationError("\(error)") }
        guard (1...Limits.members).contains(size ?? 1) else {
            throw ValidationError("--size must be 1 to \(Limits.members)")
        }
    }

    func execute(_ context: ControlContext) async throws {
        try await global.withClient(context, about: name) { client in
            if let name { return try show([await resize(try ClusterName(name), client)], context) }
            let list = try await client.clusterList()
            // Only a leader knows whether its cluster is under-replicated. With `--short`, include clusters without a
            // leader, and check them again below.
            var meant = list.clusters.filter { cluster in
                let leader = list.servers[cluster.id]?.first { $0.state == .leading }
                return list.presence(of: cluster.id) == .running && !list.isFrozen(cluster.id)
                    && (all || leader?.shortage.isEmpty != true)
            }
            let store = try Store.defaultID()
            if meant.contains(where: { $0.name == store }) {
                meant.removeAll { $0.name == store }
                context.errors.line(
                    "flotilla: \(store) was skipped, because a store has a member on each host. If it is an "
                        + "ordinary cluster, run: \(command: "flotilla cluster resize \(store)")")
            }
            let results = try await EachCluster<View>(meant.map(\.name)) { name -> View? in
                if short, try await !isShort(name, client) { return nil }
                return try await resize(name, client)
            }
            try show(results.done, context)
            try results.check("resized", silent: list.silent)
        }
    }

    /// Returns whether the cluster is under-replicated, according to its leader. Waits up to the timeout for a leader
    /// that is connected to a quorum.
    private func isShort(_ name: ClusterName, _ client: FlotillaClient) async throws -> Bool {
        let end = ContinuousClock.now + global.duration
        while true {
            let leader = try await client.anyCluster(name).members().leader
            if let server = try await client.servers(named: leader).first(where: { $0.state == .leading }) {
                return !server.shortage.isEmpty
            }
            guard .now < end else {
                throw FlotillaError(.noLeader, "no leader has reported whether it is under-replicated")
            }
            // Nodes do not notify clients when a leader regains its quorum, so the command polls.
            try await Task.sleep(for: .milliseconds(100))
        }
    }

    private func resize(_ name: ClusterName, _ client: FlotillaClient) async throws -> View {
        let cluster = client.anyCluster(name)
        let voters = if let size { size } else { try await cluster.members().configuration.wantedVoters }
        try await cluster.resize(to: voters)
        return View(cluster: name.description, size: voters)
    }

    private func show(_ resized: [View], _ context: ControlContext) throws {
        if global.output == .json { return try context.json(resized) }
        for view in resized {
            context.output.line("\(view.cluster) is managed, and is to have \(view.size.counted("voter"))")
        }
        if resized.isEmpty { context.output.line("no cluster was resized") }
    }
}
