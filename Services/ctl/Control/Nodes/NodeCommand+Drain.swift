import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

extension NodeCommand {
    struct Drain: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Has other nodes lead all clusters that a node leads.",
            discussion: """
                So nobody waits for an election when the node stops. It is done when the command ends; exits with 1 when \
                the node still leads clusters, and lists them. Until its restart or 'flotilla node undrain', and for ten \
                minutes at most, the node gets no leaders, unless no other member can lead. The command tries for as long as --timeout says, for a \
                minute by default.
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
                    ControlFailure.refused, "\(name) still leads \(left.count.counted("cluster")): \(list)")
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
                    // Mark the node before the final listing of its leaders, so that no other command moves one there
                    // later.
                    try await client.markNode(name, asDrained: true)
                    isMarked = true
                    continue
                }
                let plan = LeaderPlan(away: name, in: state)
                let stuck = plan.stuck.map {
                    LeaderTransfers.Failure(
                        cluster: $0, reason: "no other member can lead it now, or its node is drained")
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

    struct Undrain: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Has a node lead its share of the clusters again.",
            discussion: """
                For a node that is back after 'flotilla node drain', or after a failure. If it is still starting, the command \
                waits for it for as long as --timeout says, for five seconds by default.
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
    /// Throws if a leader could not be moved.
    func check() throws {
        guard !failures.isEmpty else { return }
        let list = failures.map { "\($0.cluster) (\($0.reason))" }.joined(separator: ", ")
        throw ControlFailure(ControlFailure.refused, "these clusters have not changed their leaders: \(list)")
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
