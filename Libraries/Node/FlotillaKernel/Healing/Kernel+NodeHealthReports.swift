import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Exchanges health reports between nodes, and maintains the view of the fleet that leaders use to plan healing.
extension Kernel {
    /// Recomputes this node's health report, and sends the report to the other nodes if it has changed.
    func updateReport() {
        var report = NodeReport()
        report.silent = deadNodeDetector.longSilent(among: rosterBook.summary.unforgotten, at: now)
        report.isTroubled = engine.isFull || engine.disk.slowSince != nil
        report.electorate = !founding.censusNeedsAllPeers || unmetPeers.isEmpty ? rosterBook.summary.electorateHash : 0
        if let server = catalogueServer, server.core.readyToServe, !server.cannotServe {
            report.catalogue = server.clusterID
            report.term = server.core.term
        }
        guard report != deadNodeDetector[identity.id] else { return }
        deadNodeDetector.record(report, from: identity.id, at: now)
        for peer in peers { sendReport(to: peer) }
    }

    func sendReport(to peer: Peer) {
        if let report = deadNodeDetector[identity.id] { engine.send(.report(report), to: peer) }
    }

    /// Rebuilds the `MemberReplacementPlanner` from the current roster and the health of the nodes.
    func updatePlanner() {
        let eligibility = Eligibility(for: .request, level: FormatRules.levelForManagedClusters)
        var nodes: [NodeID: MemberReplacementPlanner.Node] = [:]
        for row in roster.nodes {
            var node = MemberReplacementPlanner.Node(
                name: row.name, zone: row.zone ?? "", health: deadNodeDetector.health(of: row.id, at: now))
            node.willingness = row.id == identity.id ? willingness : peersByID[row.id]?.willingness ?? .willing
            node.takesMembers = eligibility.verdict(on: facts(about: row.id, named: row.name)) == .fits
            node.isReplaced = row.mark == .replaced
            node.isReached = peersByID[row.id]?.wasReached == true
            node.isRetired =
                row.mark != .active && (row.mark != .replaced || roster.currentDisk(of: row.name)?.mark != .active)
            nodes[row.id] = node
        }
        healingThrottle.update(MemberReplacementPlanner(nodes, deaths: deadNodeDetector.deaths(at: now)))
    }
}
