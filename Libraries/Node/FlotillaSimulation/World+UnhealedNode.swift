import FlotillaConsensus
import FlotillaKernel
import FlotillaWire

/// The phase in which one node still has a fault, while all other faults are healed.
///
/// With many simultaneous faults, it is unclear what should still work. With a single faulty node, the requirement is
/// clear: every cluster that has a majority without that node must detect the fault automatically and keep serving,
/// whatever the fault is.
extension World {
    /// Injects the fault in `plan.options.unhealedNode`, and waits until the clusters serve requests without that node.
    ///
    /// - Returns: Whether the clusters served in time.
    func serveWithoutUnhealedNode() -> Bool {
        guard let unhealedNode = plan.options.unhealedNode, let number = number(of: unhealedNode.target) else {
            return true
        }
        let clusters = plan.options.clusters.indices.filter { canServe($0, without: number) }
        guard !clusters.isEmpty else { return true }
        note("n\(number + 1) \(unhealedNode.trouble.rawValue)")
        begin(unhealedNode.trouble, of: computers[number])
        // Request a leadership transfer to the faulty node, as an operator who is unaware of the fault might. The
        // request must do no harm.
        for cluster in clusters { _ = transfer(cluster, to: number) }
        // Send writes, because a stalled disk has no effect until something is written to it.
        if unhealedNode.trouble == .hasStalledDisk {
            for cluster in clusters {
                ask(drawer.lastWrite(to: plan.options.clusters[cluster].machine), of: cluster) {}
            }
        }
        defer { end(unhealedNode.trouble, of: computers[number]) }
        // Give the other nodes time to notice the fault, so that their state from before the fault does not pass the
        // check.
        _ = advance(for: Self.noticeLimit) { false }
        func allServe() -> Bool { clusters.allSatisfy { serves($0, without: number) } }
        func allLetGo() -> Bool { computers.allSatisfy { $0.number == number || letsGo($0) } }
        return serveAndLetGo(serve: allServe, letGo: allLetGo)
    }

    /// The time, in nanoseconds, within which the other nodes must notice that one node is faulty.
    private static var noticeLimit: UInt64 { 8_000_000_000 }

    private func number(of target: Fault.Target) -> Int? {
        switch target {
        case .node(let number): number
        case .leader(let cluster): leader(of: cluster)?.host
        }
    }

    private func canServe(_ cluster: Int, without number: Int) -> Bool {
        guard let leader = leader(of: cluster)?.server else { return false }
        return [leader.core.configuration, leader.core.committedConfiguration].allSatisfy {
            hasGoodMajority($0, without: number)
        }
    }

    private func begin(_ trouble: UnhealedNode.Trouble, of computer: Computer) {
        switch trouble {
        case .isOff: computer.losePower()
        case .isPaused: computer.pause()
        case .hasStalledDisk: computer.disk.standStill()
        case .isCutOff, .hearsNobody, .isHeardByNobody:
            for (from, to) in directions(trouble, of: computer) { network.block(from: from, to: to) }
        }
    }

    private func end(_ trouble: UnhealedNode.Trouble, of computer: Computer) {
        switch trouble {
        case .isOff: computer.restorePower()
        case .isPaused: computer.resume()
        case .hasStalledDisk: computer.disk.goOn()
        case .isCutOff, .hearsNobody, .isHeardByNobody:
            for (from, to) in directions(trouble, of: computer) { network.unblock(from: from, to: to) }
        }
    }

    private func directions(_ trouble: UnhealedNode.Trouble, of computer: Computer) -> [(Int, Int)] {
        let others = computers.map(\.number).filter { $0 != computer.number }
        let away = trouble == .hearsNobody ? [] : others.map { (computer.number, $0) }
        let back = trouble == .isHeardByNobody ? [] : others.map { ($0, computer.number) }
        return away + back
    }
}
