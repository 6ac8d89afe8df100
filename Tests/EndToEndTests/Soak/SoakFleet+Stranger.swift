import FlotillaClient
import FlotillaTestNode
import FlotillaWire

/// Tests invariant 6: nodes of two established fleets never connect to each other automatically, even if the fleets
/// share a node name.
extension SoakFleet {
    /// The only cluster of the other fleet.
    static let strangersCluster = "foreign"

    /// Kills a node, and temporarily redirects its peers' connections to a node of another fleet that has the same
    /// name.
    func replaceByStranger(_ node: SoakNode, for duration: Duration) async throws {
        guard arrivals.isIdle else { return }
        try await strangers.perform {
            let port = try FreePorts.find(1)[0]
            let stranger = try Self.makeNode(
                node.name, at: SoakNode.Ports(own: port, relay: port), flags: [], on: stage)
            var failure: (any Error)?
            do { try await receiveFleet(at: stranger, insteadOf: node, for: duration) } catch { failure = error }
            await stranger.client.shutdown()
            // Stop the other fleet's node in an unstructured task, because the current task may be cancelled.
            _ = try await Task { try await stranger.stop() }.value
            if let failure {
                for line in stranger.log.suffix(20) { journal.note("the stranger's log: \(line)") }
                throw failure
            }
            try stranger.eraseDisk()
            stage.network.divert(node.ports.relay, to: nil)
        }
        try await node.start()
        journal.note("fault: \(node.name) is back")
        journal.count("fault stranger")
    }

    private func receiveFleet(at stranger: SoakNode, insteadOf node: SoakNode, for duration: Duration) async throws {
        try await stranger.start()
        _ = try await stranger.client.startCluster(
            ClusterName(Self.strangersCluster), machine: "kv", nodes: [NodeName(node.name)],
            timeout: SoakJournal.timeout)
        journal.note("fault: a node of another fleet takes the name and the address of \(node.name)")
        try await node.stop()
        stage.network.divert(node.ports.relay, to: stranger.ports.own)
        let end = ContinuousClock.now + duration
        try await journal.wait(until: "the fleet dials the address of \(node.name)", about: node.name) {
            let isOver = stage.network.divertedDials(at: node.ports.relay) > 1 && end <= .now
            let overview = try await stranger.overview()
            let peers = overview.peers.filter(\.isUp).map(\.name)
            guard peers.isEmpty, overview.servers.count == 1 else {
                throw SoakFailure(
                    "invariant 6: \(node.name) of another fleet is connected to \(peers), "
                        + "and has the servers \(overview.servers.map(\.id))", about: node.name)
            }
            return isOver
        }
    }
}
