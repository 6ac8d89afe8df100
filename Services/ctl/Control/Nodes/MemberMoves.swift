import FlotillaClient
import FlotillaCommandLine
import FlotillaWire
import Synchronization

/// Carries out moves of members, and collects their results.
struct MemberMoves {
    struct Failure: Sendable {
        var cluster: ClusterName
        var reason: String
        /// Whether the move may have happened, or may still finish.
        var isUnknown = false
    }

    var done: [MemberMove] = []
    var failures: [Failure] = []

    /// Moves members, and prints each completed move. The moves of one cluster run sequentially.
    ///
    /// - Parameters:
    ///   - atOnce: the maximum number of clusters that are changed concurrently.
    ///   - state: shows which nodes are up.
    ///   - alternatives: chooses another node if the planned node rejects the member, or has gained a member of the
    ///     cluster in the meantime. If `nil`, the move fails in that case.
    mutating func make(
        _ moves: [MemberMove], atOnce: Int, or alternatives: MemberTargets? = nil, _ client: FlotillaClient,
        _ state: FleetState,
        _ context: ControlContext, _ output: OutputFormat
    ) async throws {
        let up = Set(state.nodes.filter { !state.isCandidate($0) }.map(\.node.name))
        let clusters = Dictionary(grouping: moves, by: \.cluster).sorted { $0.key < $1.key }.map(\.value)
        let results = try await inParallel(clusters, atOnce: atOnce) { moves -> ([MemberMove], Failure?) in
            var done: [MemberMove] = []
            for move in moves {
                let mover = MemberMover(
                    client: client, planned: move, isSourceUp: up.contains(move.from), alternatives: alternatives,
                    context: context)
                do {
                    guard let made = try await mover.run() else { continue }
                    done.append(made)
                    if output == .text { context.output.line("moved \(made)") }
                } catch let error as FlotillaError {
                    return (
                        done,
                        Failure(cluster: move.cluster, reason: error.message, isUnknown: error.code == .outcomeUnknown)
                    )
                }
            }
            return (done, nil)
        }
        done += results.flatMap(\.0)
        failures += results.compactMap(\.1)
    }

    /// Prints the results if JSON output is selected, and throws if any member could not be moved.
    func report(_ context: ControlContext, _ output: OutputFormat) throws {
        if output == .json { try context.json(MovesView(self)) }
        try check(
            summary: "\(done.count.counted("member")) moved, \(failures.count) not; run the command again to continue")
    }

    /// Prints the planned moves of a dry run, and throws if any member has no possible destination.
    func report(
        planned: [MemberMove], leaders: [LeaderPlan.Move] = [], _ context: ControlContext, _ output: OutputFormat
    ) throws {
        if output == .json {
            var view = MovesView(self)
            view.wouldMove = planned.map { MovesView.Move($0.cluster, from: $0.from, to: $0.to) }
            view.wouldLead = leaders.map { MovesView.Move($0.cluster, from: $0.from, to: $0.to) }
            try context.json(view)
        } else {
            for move in planned { context.output.line("would move \(move)") }
            for move in leaders {
                context.output.line("would have \(move.to) lead \(move.cluster) instead of \(move.from)")
            }
        }
        try check(summary: "\(failures.count.counted("member")) can't be moved")
    }

    private func check(summary: String) throws {
        guard !failures.isEmpty else { return }
        let list = failures.map { "\($0.cluster): \($0.reason)" }.joined(separator: "; ")
        throw ControlFailure(
            done.isEmpty && !failures.contains(where: \.isUnknown) ? ControlFailure.refused : ControlFailure.unknown,
            "\(summary): \(list)")
    }
}

/// What commands that move members print as JSON.
struct MovesView: Encodable {
    struct Move: Encodable {
        var cluster: String
        var from: String
        var to: String

        init(_ cluster: ClusterName, from: NodeName, to: NodeName) {
            self.cluster = cluster.description
            self.from = from.description
            self.to = to.description
        }
    }

    struct Failure: Encodable {
        var cluster: String
        var reason: String
    }

    enum CodingKeys: String, CodingKey {
        case moved, failed
        case wouldMove = "would_move"
        case wouldLead = "would_lead"
    }

    var moved: [Move]
    var failed: [Failure]
    /// The members and the leaders that a dry run has planned to move.
    var wouldMove: [Move]?
    var wouldLead: [Move]?

    init(_ moves: MemberMoves) {
        moved = moves.done.map { Move($0.cluster, from: $0.from, to: $0.to) }
        failed = moves.failures.map { Failure(cluster: $0.cluster.description, reason: $0.reason) }
    }
}
