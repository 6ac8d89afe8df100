import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

struct ShrinkCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "shrink",
        abstract: "Recovers from permanent quorum loss by making one member the only member. May lose data.",
        discussion: """
            \(Self.warning) If you must start a node with such a directory, do so only while the chosen member's node \
            is running, so that the old members learn that they were removed.

            The command checks all nodes first. It fails if a leader or a majority is reachable, or if another \
            surviving member has a more recent Raft log. Without --yes, it only describes what it would do.
            """)

    private static let warning = """
        Acknowledged writes may be lost: only those in the chosen member's Raft log survive. Never reuse the data \
        directories of the failed nodes: the old members could elect a leader and accept writes, which would be lost.
        """
    /// How long a leader may take to notice that it has lost its majority.
    private static let stepDownTime = Duration.seconds(4)

    @Argument(help: ArgumentHelp("The surviving member to keep.", valueName: "cluster@node")) var server: String?
    @Flag(help: "Shrink every cluster that has lost quorum to its most up-to-date surviving member.") var all = false
    @Flag(help: "Shrink the cluster, instead of only describing what would happen.") var yes = false
    @Flag(help: "Shrink even if the cluster may still have quorum, or another member is more up to date.")
    var force = false
    @OptionGroup var global: GlobalOptions

    func validate() throws {
        guard all == (server == nil) else { throw ValidationError("specify either a member (cluster@node) or --all") }
        if all, force { throw ValidationError("--all and --force can't be used together") }
        do { _ = try server.map { try ServerID($0) } } catch { throw ValidationError("\(error)") }
    }

    func execute(_ context: ControlContext) async throws {
        guard let typed = server else {
            return try await global.withClient(context) { try await shrinkAll($0, context) }
        }
        let server = try await global.server(typed, context)
        try await global.withClient(context, about: server.name) { client in
            guard !yes || !force else { return try await client.forceShrinkCluster(to: server) }
            let survivors = try await survivors(server, client)
            if yes { try await shrink(survivors, client) } else { explain(survivors, context) }
        }
        if yes { try context.show("alone", server, as: global.output) }
    }

    /// Makes the chosen member the only member of its cluster, or throws if a safety check fails. Without `--yes`, only
    /// performs the checks.
    private func shrink(_ survivors: Survivors, _ client: FlotillaClient) async throws {
        if let objection = survivors.objection {
            throw ControlFailure(
                ControlFailure.refused, "nothing was done: \(objection). To shrink anyway, add --force")
        }
        guard yes else { return }
        try await client.shrinkCluster(to: survivors.chosen.id, uid: survivors.chosen.uid)
        do { try await checkIsAlone(survivors, client) } catch let error as FlotillaError {
            throw ControlFailure(error).following("\(survivors.chosen.id) was made the only member")
        }
    }

    private func shrinkAll(_ client: FlotillaClient, _ context: ControlContext) async throws {
        let list = try await client.clusterList()
        let stuck = list.clusters.filter { cluster in
            list.presence(of: cluster.id) == .running
                && list.servers[cluster.id]?.contains { $0.state == .leading } != true
        }
        let byName = Dictionary(grouping: stuck, by: \.name)
        let results = try await EachCluster(stuck.map(\.name)) { name in
            let servers = byName[name, default: []].flatMap { list.servers[$0.id] ?? [] }.filter(\.isAlive)
            guard byName[name]?.count == 1,
                let best = servers.max(by: { ($0.lastTerm, $0.lastIndex) < ($1.lastTerm, $1.lastIndex) })
            else {
                throw ControlFailure(
                    ControlFailure.refused,
                    "can't choose a surviving member automatically; specify one as cluster@node")
            }
            try await shrink(try await survivors(best.id, client), client)
            return best.id.description
        }
        if global.output == .json {
            try context.json([yes ? "alone" : "would_be_alone": results.done])
        } else {
            for server in results.done { context.output.line("\(yes ? "alone" : "would be alone:") \(server)") }
            if stuck.isEmpty { context.output.line("each cluster that can be seen has a leader") }
        }
        if !results.done.isEmpty {
            context.errors.line(
                yes
                    ? "flotilla: to replicate these clusters again, run: flotilla cluster resize --short"
                    : "\(Self.warning) Nothing was done: add --yes to do it.")
        }
        try await client.warnOfLostClusters(besides: list.clusters.map(\.name), silent: list.silent, context)
        if !list.silent.isEmpty {
            context.errors.line("flotilla: clusters hosted only on unreachable nodes must be restored from a backup")
        }
        try results.check(yes ? "shrunk" : "can be shrunk")
    }

    private func survivors(_ server: ServerID, _ client: FlotillaClient) async throws -> Survivors {
        let end = ContinuousClock.now + Self.stepDownTime
        while true {
            let survivors = try await Survivors(choosing: server, of: global.id, client)
            guard survivors.isLed, !survivors.areMajority, .now < end else { return survivors }
            // Poll until the old leader notices that it has lost its majority and steps down.
            try await Task.sleep(for: .milliseconds(100))
        }
    }

    /// Throws if another surviving member was concurrently made the only member too. Each command checks after its own
    /// change, so at least one of two concurrent commands detects the conflict.
    private func checkIsAlone(_ survivors: Survivors, _ client: FlotillaClient) async throws {
        for other in survivors.others where other.voters != 1 {
            let now = try await client.survivors(named: other.id).first { $0.uid == other.uid }
            guard let now, now.voters == 1, now.isVoter else { continue }
            throw ControlFailure(
                ControlFailure.unknown,
                "\(now.id) was shrunk at the same time, and both members accept writes. Delete one of them "
                    + "immediately (flotilla server delete)"
            )
        }
    }

    /// Prints what `--yes` would do: the state of the chosen member's log, the unreachable members, and any reason why
    /// the command would be rejected.
    private func explain(_ survivors: Survivors, _ context: ControlContext) {
        let found = survivors.chosen
        context.output.line(Self.warning)
        context.output.line(
            "\(found.id) is \(found.state), led by \(found.leader?.description ?? "nobody"); its log ends at "
                + "\(found.end.index), in term \(found.end.term), and \(found.committed) is known to "
                + "be committed. It would be the only one of \(found.members.count) members.")
        if !survivors.silent.isEmpty {
            let list = survivors.silent.map(\.description).joined(separator: ", ")
            context.output.line("These members do not answer, and may have more: \(list).")
        }
        if let objection = survivors.objection {
            context.output.line("Nothing was done, and --yes would be refused: \(objection).")
        } else {
            let first = found.state == "stopped" ? "start the server, and " : ""
            context.output.line("No survivor that answers has more. Nothing was done: \(first)add --yes to do it.")
        }
    }
}
