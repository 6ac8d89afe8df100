import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaFleet
import FlotillaWire

extension NodeCommand {
    struct Decommission: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Moves all members of a node to other nodes, so that it can be retired.",
            discussion: """
                The node is marked as leaving and receives no new members. Each cluster adds a new member, waits for \
                it to copy the data, and then removes the old member. The clusters stay available. If the command is \
                interrupted, run it again. When the command reports that the node has no members, stop the node \
                permanently and run 'flotilla node forget'.

                If the node is down, its members are still moved, but the command exits with 5, because the node may \
                host clusters that no other node knows about.
                """)

        @OptionGroup var target: Target
        @Option(help: ArgumentHelp("The destination nodes (default: all other nodes).", valueName: "n4,n5"))
        var to: [String] = []
        @Option(help: ArgumentHelp("The number of clusters to move at a time.", valueName: "number")) var parallel = 4
        @Flag(help: "Only print what would be moved.") var dryRun = false
        @Flag(help: "Let the node accept members again. Moves in progress still finish, and no move is undone.")
        var cancel = false
        @OptionGroup var global: GlobalOptions

        /// The maximum number of passes over the clusters. More than one pass may be needed, because another command
        /// may have placed a member on the node while the node was being marked as leaving.
        private static let passes = 3

        func validate() throws {
            if try GlobalOptions.nodes(to, of: "--to")?.map(\.description) == [target.node] {
                throw ValidationError("--to must include a node other than the one being decommissioned")
            }
            try ParallelOption.check(parallel)
            if cancel, dryRun || !to.isEmpty { throw ValidationError("--cancel can't be used with --to or --dry-run") }
        }

        func execute(_ context: ControlContext) async throws {
            let name = try await global.node(target.node, context)
            let targets = try await global.nodes(to, of: "--to", context)
            try await global.withClient(context, forMembersOn: name) { client in
                let state = try await client.fleetState()
                if !state.roster.nodes.contains(where: { $0.name == name && !$0.id.isPlaceholder }),
                    state.silent.contains(where: { $0.name == name }),
                    !state.clusters.contains(where: { $0.hasMember(on: name) })
                {
                    throw ControlFailure(ControlFailure.unavailable, Self.neverMet(name))
                }
                if !state.knows(name) { _ = try state.answer(of: name) }
                if cancel { return try await reactivate(name, client, context) }
                try state.checkTargets(targets?.filter { $0 != name })
                if dryRun { return try show(plan(name, state, targets), state, context) }
                if state.row(of: name) != nil { try await client.markNode(name, asLeaving: true) }
                let (moves, last) = try await moveAll(from: name, to: targets, state, client, context)
                do { try moves.report(context, global.output) } catch var failure as ControlFailure {
                    failure.advice =
                        "\(name) is still leaving, and does not accept new members. To undo that: "
                        + "\(command: "flotilla node decommission \(name) --cancel")"
                    throw failure
                }
                do { try await confirm(name, last, client, context) } catch let error as FlotillaError {
                    throw ControlFailure(error).following(
                        "the members of \(name) are moved, but it is not marked as empty")
                }
            }
        }

        private static func neverMet(_ name: NodeName) -> String {
            "\(name) has never connected to the fleet, and no cluster has a member there: remove it from the "
                + "setting 'peers' of all nodes"
        }

        private func reactivate(_ name: NodeName, _ client: FlotillaClient, _ context: ControlContext) async throws {
            try await client.markNode(name, asLeaving: false)
            if global.output == .json {
                try context.json(["active": name.description])
            } else {
                context.output.line("\(name) takes members again")
            }
        }

        // MARK: Moving

        /// The planned moves, and the capacity that remains on the target nodes afterwards.
        private typealias Plan = (moves: [MemberMove], rest: MemberTargets)

        /// Moves the members of all clusters that list the node in their configuration, or still have data on the node.
        ///
        /// - Returns: the results of the moves, and the state of the fleet afterwards.
        private func moveAll(
            from name: NodeName, to targets: [NodeName]?, _ first: FleetState, _ client: FlotillaClient,
            _ context: ControlContext
        ) async throws -> (MemberMoves, FleetState) {
            var (moves, state) = (MemberMoves(), first)
            for _ in 0..<Self.passes {
                let (planned, rest) = plan(name, state, targets)
                if planned.isEmpty { break }
                try await moves.make(
                    planned, atOnce: parallel, or: rest, client, state, context,
                    global.output)
                guard moves.failures.isEmpty else { break }
                state = try await client.fleetState()
            }
            for place in moves.failures.indices {
                let cluster = moves.failures[place].cluster
                let server = state.currentDisk(of: name)?.servers.first { $0.cluster == cluster }
                if let server, server.state == "stopped" { moves.failures[place].reason += "; \(server.id) is stopped" }
            }
            return (moves, state)
        }

        /// Chooses a destination for each member on the node. If there is none, the destination is the node itself.
        /// Such a move fails, unless the leader has already started to move that member.
        private func plan(_ name: NodeName, _ state: FleetState, _ wanted: [NodeName]?) -> Plan {
            var targets = MemberTargets(state, on: wanted)
            let moves = state.clusters.filter {
                $0.hasMemberServer && ($0.hasMember(on: name) || $0.servers[name] != nil)
            }
            .map { cluster in
                let next = cluster.groups.first { $0.contains(name) }.flatMap {
                    targets.choose(
                        for: cluster.name, leaving: name, besides: cluster.members.map(\.node), apartFrom: $0)
                }
                let move = MemberMove(cluster: cluster.name, from: name, to: next ?? name)
                if next != nil { targets.plan(move) }
                return move
            }
            return (moves, targets)
        }

        private func show(_ plan: Plan, _ state: FleetState, _ context: ControlContext) throws {
            let members = Dictionary(state.clusters.map { ($0.name, $0.members.map(\.node)) }, uniquingKeysWith: +)
            let planned = plan.moves.filter { members[$0.cluster]?.contains($0.from) == true }
            let failures = planned.filter { $0.to == $0.from }.map { move in
                let refusals = plan.rest.refusals(of: move.cluster, besides: members[move.cluster] ?? [])
                return MemberMoves.Failure(
                    cluster: move.cluster, reason: MemberMover.noFreeNode(move.cluster, move.from, refusals: refusals))
            }
            try MemberMoves(failures: failures).report(
                planned: planned.filter { $0.to != $0.from }, context, global.output)
        }

        // MARK: Confirming that the node is empty

        /// Marks the node as empty and prints a confirmation. Throws instead if the node still reports members, a
        /// cluster still lists a member there, or the node cannot be checked.
        private func confirm(
            _ name: NodeName, _ state: FleetState, _ client: FlotillaClient, _ context: ControlContext
        ) async throws {
            let naming = state.clusters.filter { $0.hasMemberServer && $0.hasMember(on: name) }.map(\.name.description)
            guard naming.isEmpty else {
                throw ControlFailure(
                    ControlFailure.unknown,
                    "these clusters still have a member on \(name); run the command again: "
                        + "\(naming.joined(separator: " "))")
            }
            guard let node = state.currentDisk(of: name) else {
                if state.row(of: name) == nil, state.roster[NodeID(placeholderFor: name)] != nil {
                    throw ControlFailure(ControlFailure.incomplete, Self.neverMet(name))
                }
                if state.overview(of: name) != nil {
                    throw ControlFailure(
                        ControlFailure.incomplete,
                        "no reachable cluster has a member on \(name), but clusters that only \(name) hosts can't be "
                            + "checked, because \(Eligibility.Obstacle.candidate.reason(on: name))")
                }
                let others = Set(state.silent.compactMap(\.name)).subtracting([name]).sorted().map(\.description)
                let holders = others.isEmpty ? "it has" : "it and \(others.joined(separator: ", ")) have"
                throw ControlFailure(
                    ControlFailure.incomplete,
                    "no reachable cluster has a member on \(name), but \(name) does not respond, so clusters "
                        + "that only \(holders) can't be checked. Run the command again when the node is back. If it "
                        + "has failed permanently: \(command: "flotilla node forget \(name) --force")")
            }
            let left = node.servers.filter { $0.state != "removed" }
            guard left.isEmpty else {
                let list = left.map { "\($0.id) (\($0.state))" }.joined(separator: ", ")
                throw ControlFailure(
                    ControlFailure.refused,
                    "\(name) still has members that can't be moved; delete them if they are not needed "
                        + "(flotilla server delete): \(list)")
            }
            for server in node.servers { try await client.deleteServer(server.id, uid: server.uid) }
            try await client.markNodeAsEmpty(name)
            guard global.output == .text else { return }
            context.output.line(
                "\(name) has no members; stop it for good, then run: \(command: "flotilla node forget \(name)")"
            )
        }
    }
}

/// Validates the option `--parallel`, the number of clusters whose members are moved concurrently.
enum ParallelOption {
    static func check(_ parallel: Int) throws {
        guard (1...64).contains(parallel) else { throw ValidationError("--parallel \(parallel): must be 1 to 64") }
    }
}
