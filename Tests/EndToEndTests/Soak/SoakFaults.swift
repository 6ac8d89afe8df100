import Foundation

/// Injects random faults: kills, suspends and partitions nodes. These faults destroy no data, and each ends after a few
/// seconds.
@MainActor final class SoakFaults {
    /// An additional fault that is specific to one soak test. It should last about as long as the given duration.
    typealias Special = @MainActor (SoakNode, Duration) async throws -> Void

    private enum Kind: CaseIterable {
        case kill
        case suspend
        case cutOff
    }

    private let stage: SoakStage
    private let special: Special
    private var random: SeededRandom

    init(on stage: SoakStage, special: @escaping Special) {
        self.stage = stage
        self.special = special
        random = stage.makeRandom()
    }

    func run() async throws {
        while !stage.isTimeUp {
            // Inject faults at random times, so that they hit arbitrary operations.
            try await Task.sleep(for: .milliseconds(Int.random(in: 500...5_000, using: &random)))
            try await strike()
        }
    }

    /// Injects one random fault, and returns when the fault has ended.
    func strike() async throws {
        let free = stage.nodes.shuffled(using: &random).filter { !$0.isHeld }
        switch Int.random(in: 0..<20, using: &random) {
        case 0: try await stage.run(free.map { fault(.kill, of: $0, for: .zero, .fromAll) })
        case 1...3:
            let duration = drawDuration()
            if let node = free.first { try await node.hold { try await special(node, duration) } }
        case 4...6: try await stage.run(free.prefix(2).map(drawFault))
        default: try await stage.run(free.prefix(1).map(drawFault))
        }
    }

    /// Returns a random fault duration, so that some faults end before they are detected and others outlast an
    /// election.
    private func drawDuration() -> Duration { .milliseconds(Int.random(in: 100...5_000, using: &random)) }

    private func drawFault(of node: SoakNode) -> SoakStage.Work {
        let kind = Kind.allCases[Int.random(in: Kind.allCases.indices, using: &random)]
        return fault(kind, of: node, for: drawDuration(), Bool.random(using: &random) ? .fromNodes : .fromAll)
    }

    private func fault(
        _ kind: Kind, of node: SoakNode, for duration: Duration, _ cut: SoakNetwork.Cut
    ) -> SoakStage.Work {
        { [stage] in
            try await node.hold {
                stage.journal.note("fault: \(kind) \(node.name)\(kind == .cutOff ? " \(cut)" : "")")
                switch kind {
                case .kill:
                    try node.checkProcess()
                    try await node.stop()
                    try await Task.sleep(for: duration)
                    try await node.start()
                case .suspend:
                    node.signal(SIGSTOP)
                    try await Task.sleep(for: duration)
                    node.signal(SIGCONT)
                case .cutOff:
                    stage.network.cut(node.ports.relay, cut)
                    try await Task.sleep(for: duration)
                    stage.network.reconnect(node.ports.relay)
                }
                stage.journal.note("fault: \(node.name) is back")
                stage.journal.count("fault \(kind)")
            }
        }
    }
}
