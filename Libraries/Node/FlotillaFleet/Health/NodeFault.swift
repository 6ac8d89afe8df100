import FlotillaWire

/// Finds a fault that keeps one node from doing its part in clusters that work on its peers. A readiness probe reports
/// such a fault, so that an orchestrator stops no second node. A fault that the peers share is not reported, because
/// restarting the nodes may be the remedy. The exception is the failure of most other nodes, which a node cannot tell
/// from its own isolation.
package enum NodeFault {
    private static let abilities: [MemberFitness.Ability] = [.vote, .store, .grow, .keepGrowing]

    /// Returns whether the node's own overview shows a sign of a fault, so that its peers must be observed too.
    package static func isSuspected(in node: NodeOverview) -> Bool {
        let (alone, name) = (ObservedFleet(FleetObservation(nodes: [node])), node.node.name)
        let shared = Set(node.sharedVoters.map(\.cluster))
        return alone.clusters.contains { cluster in
            guard shared.contains(cluster.name), let server = cluster.server(on: name), server.isRunning else {
                return false
            }
            let fitness = alone.fitness(on: name, of: cluster, ledFrom: name)
            return server.leader == nil || !abilities.allSatisfy(fitness.can)
        }
    }

    /// Returns the fault that a node's own overview proves, or `nil` if there is none.
    package static func find(in node: NodeOverview) -> String? {
        node.isIsolated ? "it is not connected to a majority of any of its clusters" : nil
    }

    /// Returns the fault of a node that a comparison with its peers shows, or `nil` if there is none.
    package static func find(of name: NodeName, in fleet: ObservedFleet) -> String? {
        for cluster in fleet.clusters where cluster.server(on: name)?.isRunning == true {
            guard let leader = cluster.leader, let voters = fleet.fitness(of: cluster), voters.can(.vote),
                let seat = cluster.seats.first(where: { $0.node == name && $0.isVoter })
            else { continue }
            let own = fleet.fitness(of: seat, in: cluster, under: leader)
            guard let lacking = abilities.first(where: { voters.can($0) && !own.can($0) }) else { continue }
            return "\(cluster.member(on: name)) \(lacking.lack)"
        }
        return nil
    }
}
