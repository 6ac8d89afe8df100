/// Runs random commands against the fleet, and checks that what they say is true. Two operators work at the same time.
///
/// An operator repeats a command where its documentation says so. Otherwise a command may fail: faults go on.
@MainActor final class SoakOperator {
    /// The commands whose successes a long run must count.
    enum Kind: String, CaseIterable {
        case start = "cluster start"
        case create = "create"
        case delete = "cluster delete"
        case add = "member add"
        case remove = "member remove"
        case drain = "node drain"
        case decommission = "node decommission"
        case rebalance = "rebalance"
        case rebuild = "node rebuild"
        case forget = "node forget"
        case restore = "flotilla-archiver restore"
    }

    private enum Step {
        case start
        case startAgain
        case create
        case restore
        case delete
        case add
        case remove
        case drain
        case rebalance
        case retire
        case replaceDisk
    }

    /// An operator takes these steps in random order, again and again. So every kind has its turn. It has as many
    /// deletions as starts.
    private static let round: [Step] = [
        .start, .start, .startAgain, .create, .restore, .delete, .delete, .delete, .delete, .add, .add, .remove,
        .remove, .drain, .rebalance, .retire, .replaceDisk,
    ]

    /// With fewer clusters a node has little to move. More would be too much load for a small machine.
    private static let clusterCount = 5...10

    let fleet: SoakFleet
    let commands: SoakCommandLine
    /// The generator of the current step. How much a step draws depends on the fleet, and must not change later steps.
    var random: SeededRandom
    private var order: SeededRandom

    var journal: SoakJournal { fleet.journal }

    init(_ name: String, of fleet: SoakFleet) {
        self.fleet = fleet
        commands = SoakCommandLine(stage: fleet.stage, user: name)
        order = fleet.stage.makeRandom()
        random = order
    }

    func run() async throws {
        while !fleet.stage.isTimeUp {
            for step in Self.round.shuffled(using: &order) where !fleet.stage.isTimeUp {
                random = SeededRandom(seed: order.next())
                try await performStep(step)
                // The pause limits the load.
                try await Task.sleep(for: .milliseconds(200))
            }
        }
    }

    private func performStep(_ step: Step) async throws {
        switch step {
        case .start: try await makeCluster(startCluster)
        case .create: try await makeCluster(createCluster)
        case .restore: try await makeCluster(restoreCluster)
        case .startAgain: try await withCluster(startAgain)
        case .delete: try await deleteCluster()
        case .add: try await withCluster(where: { $0.leastSize == 3 }, addMember)
        case .remove: try await removeMember()
        case .rebalance: try await rebalance()
        case .drain: try await withNode(drain)
        case .retire: try await withNode(retire)
        case .replaceDisk: try await withNode(replaceDisk)
        }
    }

    func count(_ kind: Kind, _ outcome: SoakCommandLine.Outcome) {
        journal.count(kind.rawValue, succeeded: outcome.succeeded)
    }

    /// Draws whether something happens that happens once in so many times.
    func happens(onceIn times: Int) -> Bool { Int.random(in: 0..<times, using: &random) == 0 }

    /// The names of the nodes in service, in random order. Some may be down or leaving.
    func drawNodes() -> [String] { fleet.nodes.shuffled(using: &random).filter { !$0.isRetired }.map(\.name) }

    /// Works on a random cluster that the other operator doesn't work on, if there is one.
    func withCluster(
        where fits: (SoakCluster) -> Bool = { _ in true }, _ work: @MainActor (SoakCluster) async throws -> Void
    ) async throws {
        guard let cluster = fleet.clusters.filter({ !$0.isReserved && fits($0) }).randomElement(using: &random)
        else { return }
        cluster.isReserved = true
        defer { cluster.isReserved = false }
        try await work(cluster)
    }

    private func withNode(_ work: @MainActor (SoakNode) async throws -> Void) async throws {
        guard let node = fleet.nodes.shuffled(using: &random).first(where: { !$0.isReserved }) else { return }
        node.isReserved = true
        defer { node.isReserved = false }
        try await work(node)
    }

    private func makeCluster(_ make: @MainActor () async throws -> Void) async throws {
        if fleet.clusters.count < Self.clusterCount.upperBound { try await fleet.starts.perform(make) }
    }

    private func deleteCluster() async throws {
        guard fleet.clusters.count > Self.clusterCount.lowerBound else { return }
        try await withCluster(where: { !SoakFleet.archived.contains($0.name) }, delete)
    }
}
