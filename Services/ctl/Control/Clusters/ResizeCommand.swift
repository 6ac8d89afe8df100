import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaMachines
import FlotillaWire

struct ResizeCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "resize", abstract: "Sets how many voters a cluster should have, and has the fleet manage it.",
        discussion: """
            The command returns once that is stored. The cluster's leader then adds and removes members, spreads them over \
            zones, and moves them away from dead nodes. 'flotilla cluster list' shows what is still short. Adding or removing \
            a member by hand pins the cluster again.
            """)

    @Argument(help: "The cluster's name.") var name: String?
    @Flag(help: "All clusters but the store.") var all = false
    @Flag(help: "All clusters that are short of voters, as after 'flotilla server shrink'.") var short = false
    @Option(help: ArgumentHelp("How many voters; by default as many as it should have so far.", valueName: "number"))
    var size: Int?
    @OptionGroup var global: GlobalOptions

    private struct View: Encodable, Sendable {
        var cluster: String
        var size: Int
    }

    func validate() throws {
        guard [name != nil, all, short].count(where: { $0 }) == 1 else {
            throw ValidationError("give a cluster's name, --all or --short")
        }
        do { _ = try name.map { try ClusterName($0) } } catch { throw ValidationError("\(error)") }
        guard (1...Limits.members).contains(size ?? 1) else { throw ValidationError("--size: 1 to \(Limits.members)") }
    }

    func execute(_ context: ControlContext) async throws {
        try await global.withClient(context, about: name) { client in
            if let name { return try show([await resize(try ClusterName(name), client)], context) }
            let list = try await client.clusterList()
            // Without a leader nobody knows whether a cluster is short, so it is tried and reported.
            var meant = list.clusters.filter {
                list.presence(of: $0.id) == .running && (all || $0.leader == nil || list.shortage(of: $0.id) != nil)
            }
            let store = try Store.defaultID()
            if meant.contains(where: { $0.name == store }) {
                meant.removeAll { $0.name == store }
                context.errors.line(
                    "flotilla: \(store) is left as it is, since a store has a member on each host. If it is an ordinary "
                        + "cluster: flotilla cluster resize \(store)")
            }
            let results = try await EachCluster(meant.map(\.name)) { try await resize($0, client) }
            try show(results.done, context)
            try results.check("resized", silent: list.silent)
        }
    }

    private func resize(_ name: ClusterName, _ client: FlotillaClient) async throws -> View {
        let cluster = client.cluster(name, of: Counter.self)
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
