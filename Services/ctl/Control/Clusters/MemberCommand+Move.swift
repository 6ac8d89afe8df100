import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaMachines
import FlotillaWire

extension MemberCommand {
    struct Move: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Moves a member to another node, and deletes its old data.",
            discussion: """
                The new member copies the data and then replaces the old member. The cluster stays available. If the \
                command is interrupted, the leader finishes the move. The leader cancels a move that makes no progress \
                for a minute. A managed cluster stays managed, so it reverses a move that puts too many members in one \
                zone.
                """)

        @Argument(help: ArgumentHelp("The member to move.", valueName: "cluster@node")) var member: String
        @Argument(help: ArgumentHelp("The destination node.", valueName: "node")) var target: String?
        @Flag(help: "Cancel a move of this member that is in progress.") var cancel = false
        @OptionGroup var global: GlobalOptions

        func validate() throws {
            guard cancel == (target == nil) else {
                throw ValidationError("specify either a destination node or --cancel")
            }
            do { _ = (try ServerID(member), try target.map { try NodeName($0) }) } catch {
                throw ValidationError("\(error)")
            }
        }

        func execute(_ context: ControlContext) async throws {
            let (server, target) = (
                try await global.server(member, context), try await global.node(ifGiven: target, context)
            )
            let name = try ClusterName(server.name)
            try await global.withClient(context, about: server.name) { client in
                let cluster = client.anyCluster(name)
                let members = try await cluster.members().configuration
                guard let old = members.members.first(where: { $0.id == server }) else {
                    throw FlotillaError(.unknownMember, "\(name) has no member \(server)")
                }
                guard let target else {
                    try await cluster.cancelMove(of: old.uid)
                    return try context.show("kept", server, as: global.output)
                }
                if let other = members.members.first(where: { $0.id.node == target }),
                    members.move != .init(old: old.uid, new: other.uid)
                {
                    throw FlotillaError(.alreadyMember, "\(name) has a member on node \(target) already")
                }
                try await move(MemberMove(cluster: name, from: server.node, to: target), client, context)
            }
        }

        private func move(_ wanted: MemberMove, _ client: FlotillaClient, _ context: ControlContext) async throws {
            let isSourceUp = try await client.nodes().contains { $0.name == wanted.from }
            try await client.checkDisk(of: ServerID(cluster: wanted.cluster, node: wanted.to), context)
            let mover = MemberMover(
                client: client, planned: wanted, isSourceUp: isSourceUp, alternatives: nil, context: context)
            let made = try await mover.run()
            guard made == wanted else {
                throw ControlFailure(
                    ControlFailure.refused,
                    "another operation has \(made.map { "moved \($0)" } ?? "removed the member"); check the "
                        + "result with 'flotilla member list'")
            }
            if global.output == .text { context.output.line("moved \(wanted)") }
            try MemberMoves(done: [wanted]).report(context, global.output)
        }
    }
}
