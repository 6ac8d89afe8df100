/// Simulates an operator who runs random commands against the fleet, and checks that their reported results are true.
/// Two operators work concurrently.
///
/// An operator retries a command if the command's documentation says to do so. Other commands are allowed to fail,
/// because faults continue.
@MainActor final class SoakOperator {
    /// The kinds of commands that must each succeed a minimum number of times in a long run.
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

    /// The steps of one round, which an operator repeats in random order so that every kind of step is performed. A
    /// round deletes as many clusters as it creates.
    private static let round: [Step] = [
        .start, .start, .startAgain, .create, .restore, .delete, .delete, .delete, .delete, .add, .add, .remove,
        .remove, .drain, .rebalance, .retire, .replaceDisk,
    ]

    /// The range of the number of clusters. With fewer clusters, nodes have few members to move, and more clusters
    /// would overload a small test host.
    private static let clusterCount = 5...10

    let fleet: SoakFleet
    let commands: SoakCommandLine
    /// The random number generator of the current step. Each step has its own generator, because the number of values
    /// that a step draws depends on the fleet and must not affect later steps.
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

    /// Returns `true` with a probability of one in `times`.
    func happens(onceIn times: Int) -> Bool { Int.random(in: 0..<times, using: &random) == 0 }

    /// The names of the nodes in service, in random order. Some may be down or leaving.
    func drawNodes() -> [String] { fleet.nodes.shuffled(using: &random).filter { !$0.isRetired }.map(\.name) }

    /// Reserves a random cluster that the other operator is not working on, and runs `work` with it. Does nothing if
    /// there is no such cluster.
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
