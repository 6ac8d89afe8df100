import Foundation

/// Kills, suspends and cuts off nodes. No fault here destroys data, and each ends after a few seconds.
@MainActor final class SoakFaults {
    /// A fault that only one of the tests has. It lasts about as long as its second argument says.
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
            // Faults come by the clock: what they hit is left to chance.
            try await Task.sleep(for: .milliseconds(Int.random(in: 500...5_000, using: &random)))
            try await strike()
        }
    }

    /// Draws a fault, and returns when it is over.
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

    /// Some faults end before anybody notices them, and others outlast an election.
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
