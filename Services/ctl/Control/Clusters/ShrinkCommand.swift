import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

struct ShrinkCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "shrink",
        abstract: "Makes a server the only member of its cluster. Unsafe: for when the majority is lost for good.",
        discussion: """
            \(Self.warning) If they must start, let it be only while this server's node runs: it tells them that they are out. \
            The command asks all nodes. It refuses if a leader or a majority answers, or if another survivor has a later log. \
            Without --yes nothing is done, and what would be is said.
            """)

    private static let warning = """
        Acknowledged writes may be lost: all that are not in this server's log. The missing disks must never \
        start again: their members could elect a leader and take commands, which would be lost.
        """
    /// How long a leader may take to notice that it has lost its majority.
    private static let stepDownTime = Duration.seconds(4)

    @OptionGroup var target: ServerCommand.Target
    @Flag(help: "Do it.") var yes = false
    @Flag(help: "Do it although the cluster may live, or another survivor has more.") var force = false
    @OptionGroup var global: GlobalOptions

    func execute(_ context: ControlContext) async throws {
        let server = try await global.server(target.server, context)
        try await global.withClient(context) { client in
            guard !yes || !force else { return try await client.shrinkCluster(to: server) }
            let survivors = try await survivors(server, client)
            guard yes else { return explain(survivors, context) }
            if let objection = survivors.objection {
                throw ControlFailure(
                    ControlFailure.refused, "nothing was done: \(objection). To shrink anyway, add --force")
            }
            try await client.shrinkCluster(to: server, uid: survivors.chosen.uid)
            do { try await checkIsAlone(survivors, client) } catch let error as FlotillaError {
                throw ControlFailure(error).following("\(server) is made the only member")
            }
        }
        if yes { try context.show("alone", server, as: global.output) }
    }

    private func survivors(_ server: ServerID, _ client: FlotillaClient) async throws -> Survivors {
        let end = ContinuousClock.now + Self.stepDownTime
        while true {
            let survivors = try await Survivors(choosing: server, of: global.id, client)
            guard survivors.leader != nil, !survivors.areMajority, .now < end else { return survivors }
            // Pause before asking again.
            try await Task.sleep(for: .milliseconds(100))
        }
    }

    /// Throws if another survivor was shrunk at the same time. Each command checks after its own shrink, so of two
    /// concurrent commands at least one sees the other.
    private func checkIsAlone(_ survivors: Survivors, _ client: FlotillaClient) async throws {
        for other in survivors.others where other.voters != 1 {
            let now = try await client.survivors(named: other.id).first { $0.uid == other.uid }
            guard let now, now.voters == 1, now.isVoter else { continue }
            throw ControlFailure(
                ControlFailure.unknown,
                "\(now.id) was shrunk at the same time, and both take commands. Delete one at once (flotilla server delete)"
            )
        }
    }

    /// Prints the state of the server's log, and the members that would be left out.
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
