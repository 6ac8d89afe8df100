import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

extension NodeCommand {
    struct Drain: OperatorCommand {
        static let configuration = CommandConfiguration(
            abstract: "Transfers leadership of all clusters from a node to other nodes.",
            discussion: """
                Drain a node before you stop it, so that clients do not have to wait for elections. The command waits \
                for the transfers, up to --timeout (default: 1 minute). If the node is still the leader of any \
                clusters, the command lists them and exits with 1.

                A member on a drained node becomes leader only if no other member can. The node stays drained until it \
                restarts, until you run 'flotilla node undrain', or for 10 minutes at most.
                """)

        @OptionGroup var target: Target
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            let name = try await global.node(target.node, context)
            let (moved, left) = try await global.withClient(context, forMembersOn: name) { try await drain(name, $0) }
            if global.output == .json {
                try context.json(DrainView(node: name.description, moved: moved, left: left.map(LeftView.init)))
            } else {
                context.output.line("moved \(moved.counted("leader")) away from \(name)")
            }
            guard left.isEmpty else {
                let list = left.map { "\($0.cluster) (\($0.reason))" }.joined(separator: ", ")
                throw ControlFailure(
                    ControlFailure.refused, "\(name) is still the leader of \(left.count.counted("cluster")): \(list)")
            }
        }

        private func drain(
            _ name: NodeName, _ client: FlotillaClient
        ) async throws -> (moved: Int, left: [LeaderTransfers.Failure]) {
            let end = ContinuousClock.now + (global.givenDuration ?? .seconds(60))
            var moved = 0
            var isMarked = false
            var forbidden: [LeaderTransfers.Failure] = []
            while true {
                let state = try await client.fleetState()
                _ = try state.answer(of: name)
                guard isMarked else {
                    // Mark the node as drained and then list its leaders again, so that no other command can move a
                    // leader to the node after the final listing.
                    try await client.markNode(name, asDrained: true)
                    isMarked = true
                    continue
                }
                let plan = LeaderPlan(away: name, in: state)
                let stuck = plan.stuck.map {
                    LeaderTransfers.Failure(
                        cluster: $0, reason: "no other member is able to become leader on a node that is not drained")
                }
                let givenUp = Set(forbidden.map(\.cluster))
                let moves = plan.moves.filter { !givenUp.contains($0.cluster) }
                let wanted = Set(plan.moves.map(\.cluster))
                let left = stuck + forbidden.filter { wanted.contains($0.cluster) }
                if moves.isEmpty { return (moved, left) }
                let transfers = try await client.transfer(moves)
                moved += transfers.moved
                if .now >= end { return (moved, left + transfers.failures) }
                forbidden += transfers.failures.filter(\.isFinal)
                if !transfers.failures.allSatisfy(\.isFinal) { try await Task.sleep(for: .milliseconds(200)) }
            }
        }
    }

    struct Undrain: OperatorCommand {
        static let configuration = CommandConfiguration(
            abstract: "Transfers a fair share of cluster leadership back to a node.",
            discussion: """
                Use this command after 'flotilla node drain', or when a node returns after a failure. If the node is \
                still starting, the command waits for it, up to --timeout (default: 5 seconds).
                """)

        @OptionGroup var target: Target
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            let name = try await global.node(target.node, context)
            let transfers = try await global.withClient(context, forMembersOn: name) { client in
                var state = try await client.fleetState(awaiting: name, for: global.duration)
                if try state.answer(of: name).willingness == .drained {
                    try await client.markNode(name, asDrained: false)
                    state = try await client.fleetState()
                }
                return try await client.transfer(LeaderPlan(evenlyIn: state).moves.filter { $0.to == name })
            }
            if global.output == .json {
                try context.json(
                    DrainView(
                        node: name.description, moved: transfers.moved, left: transfers.failures.map(LeftView.init)))
            } else {
                context.output.line("moved \(transfers.moved.counted("leader")) to \(name)")
            }
            try transfers.check()
        }
    }
}

extension LeaderTransfers {
    /// Throws if any leadership transfer failed.
    func check() throws {
        guard !failures.isEmpty else { return }
        let list = failures.map { "\($0.cluster) (\($0.reason))" }.joined(separator: ", ")
        throw ControlFailure(ControlFailure.refused, "leadership transfer failed for these clusters: \(list)")
    }
}

/// What `node drain` and `node undrain` print as JSON.
private struct DrainView: Encodable {
    var node: String
    var moved: Int
    var left: [LeftView]
}

private struct LeftView: Encodable {
    var cluster: String
    var reason: String

    init(_ failure: LeaderTransfers.Failure) {
        cluster = failure.cluster.description
        reason = failure.reason
    }
}
