import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaMachines
import FlotillaWire

struct MemberCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "member", abstract: "Lists, adds, moves and removes the members of a cluster.",
        subcommands: [List.self, Add.self, Move.self, Remove.self])

    struct List: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract:
                "Lists each member's name, role, status, match index and address, as seen by the leader.",
            discussion: """
                If no leader responds before the timeout, the command lists the members that the reachable nodes \
                know, and exits with 4. That list may be out of date.
                """)

        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            let list = try await global.withClient(context) { client in
                let name = try global.clusterName()
                do { return try await client.anyCluster(name).members() } catch {
                    if ControlFailure(error).exitCode == ControlFailure.unavailable {
                        // Ignore a failure of this fallback, because the original error is rethrown and explains the
                        // problem.
                        try? await showKnownMembers(of: name, client, context)
                    }
                    throw error
                }
            }
            let view = MembersView(list)
            if global.output == .json {
                try context.json(view)
                return
            }
            for member in view.members {
                let mark = member.id == view.leader ? "leader" : member.up ? "follower" : "down"
                let move = member.replaces.map { "\treplaces \($0)" } ?? ""
                context.output.line(
                    "\(member.id)\t\(member.role)\t\(mark)\t\(member.matched)\t\(member.address)\(move)")
            }
        }

        private func showKnownMembers(
            of name: ClusterName, _ client: FlotillaClient, _ context: ControlContext
        ) async throws {
            // Wait for at most two seconds, because the request to the leader has already used up the command's
            // timeout.
            let view = try await KnownMembersView(of: name, asking: client, timeout: min(global.duration, .seconds(2)))
            if global.output == .json { return try context.json(view) }
            for member in view.members { context.output.line(member.line) }
        }
    }

    struct Add: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Adds a member, or changes the role of an existing member.",
            discussion: """
                By default, the new member becomes a voter once it has caught up with the Raft log, and the command \
                waits until then. Adding or removing a member manually pins the cluster: the fleet no longer moves its \
                members. Use 'flotilla cluster resize' to make the cluster managed again.
                """)

        @Argument(help: ArgumentHelp("The member to add or change.", valueName: "cluster@node"))
        var member: String
        @Flag(help: "Add a member that replicates the data but never votes.") var nonVoter = false
        @Flag(help: "Add a voter, and remove it again if its node rejects it.") var voter = false
        @Flag(help: "Do not wait for an earlier change, or until this one is committed.") var noWait = false
        @OptionGroup var global: GlobalOptions

        func validate() throws {
            if nonVoter, voter { throw ValidationError("--voter and --non-voter can't be used together") }
            do { _ = try ServerID(member) } catch { throw ValidationError("\(error)") }
        }

        private var role: MemberRole { nonVoter ? .nonVoter : voter ? .voter : .promotable(target: .zero) }

        func execute(_ context: ControlContext) async throws {
            let server = try await global.server(member, context)
            let changed = try await global.withClient(context, about: server.name) { client in
                let cluster = client.anyCluster(try ClusterName(server.name))
                try await client.checkDisk(of: server, context)
                let changed = try await cluster.addMember(on: server.node, role: role, waiting: !noWait)
                if !nonVoter, !noWait {
                    do { try await cluster.waitForVote(of: changed.member) } catch {
                        throw ControlFailure(error).following("\(server) was added")
                    }
                }
                return changed
            }
            try context.show(changed, as: global.output)
        }
    }

    struct Remove: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Removes a member from its cluster. Its data stays on the node unless you use --delete.",
            discussion: """
                After --delete, the node keeps the deleted data for a week if disk space allows (see \
                `flotilla-archiver discarded`). `flotilla-archiver restore --discarded` restores the data as a new \
                cluster.
                """)

        @Argument(help: ArgumentHelp("The member to remove.", valueName: "cluster@node"))
        var member: String
        @Flag(help: "Do not wait for an earlier change, or until this one is committed.") var noWait = false
        @Flag(help: "Stop the member once the removal is committed.") var stop = false
        @Flag(help: "Delete the member's data once the removal is committed.") var delete = false
        @OptionGroup var global: GlobalOptions

        func validate() throws {
            if [noWait, stop, delete].count(where: { $0 }) > 1 {
                throw ValidationError("specify at most one of --no-wait, --stop and --delete")
            }
            do { _ = try ServerID(member) } catch { throw ValidationError("\(error)") }
        }

        func execute(_ context: ControlContext) async throws {
            let server = try await global.server(member, context)
            let changed = try await global.withClient(context, about: server.name) { client -> MemberChanged? in
                if stop { return try await client.leaveAndStop(server) }
                if delete { return try await client.leaveAndDelete(server) }
                let cluster = client.anyCluster(try ClusterName(server.name))
                return try await cluster.removeMember(server, waiting: !noWait)
            }
            if let changed {
                try context.show(changed, as: global.output)
            } else if global.output == .text {
                // The member had already been removed from the cluster, so this command has only stopped it or deleted
                // its data.
                context.output.line("ok")
            }
        }
    }
}

extension ControlContext {
    fileprivate func show(_ changed: MemberChanged, as output: OutputFormat) throws {
        if output == .json { try json(MemberChangedView(changed)) } else { self.output.line("ok") }
    }
}
