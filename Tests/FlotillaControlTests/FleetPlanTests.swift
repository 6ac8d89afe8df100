import FlotillaWire
import Testing

@testable import FlotillaControl

/// Tests the leadership transfers, member moves and shrink decisions that commands derive from the state of a fleet.
@Suite struct FleetPlanTests {
    private func server(
        _ cluster: String, on node: String, _ state: String, _ values: [String: UInt64] = [:]
    ) throws
        -> NodeOverview.Server
    {
        let id = ServerID(cluster: try ClusterName(cluster), node: try NodeName(node))
        return NodeOverview.Server(
            id: id, uid: ServerUID(high: 1, low: UInt64(truncatingIfNeeded: id.hashValue)),
            cluster: try ClusterName(cluster),
            machine: "kv", state: state, leader: nil, note: "", values: values.map { NamedValue($0.key, $0.value) })
    }

    /// Returns a fleet with one cluster for each element of `leaders`, which names the leader's node. Every cluster has
    /// members on n1, n2 and n3.
    ///
    /// - Parameter flags: for some nodes, the name of a metric that is set to 1, such as "drained".
    private func state(leaders: [String], flags: [String: String]) throws -> FleetState {
        let names = ["n1", "n2", "n3"]
        let nodes = try names.enumerated().map { number, name in
            NodeOverview(
                node: Hello.Node(
                    id: NodeID(high: 1, low: UInt64(number)), name: try NodeName(name), incarnation: Incarnation(1),
                    address: NodeAddress(host: name, port: 1)),
                values: flags[name].map { [NamedValue($0, 1)] } ?? [], peers: [],
                servers: try leaders.enumerated().map {
                    try server("c\($0)", on: name, $1 == name ? "leader" : "follower")
                })
        }
        let clusters = try leaders.indices.map { number in
            let name = try ClusterName("c\(number)")
            return ClusterPage.Cluster(
                id: ClusterID(high: 1, low: UInt64(number)), name: name, machine: "kv", leader: nil,
                members: nodes.map { ServerID(cluster: name, node: $0.node.name) })
        }
        return FleetState(nodes: nodes, clusters: clusters)
    }

    private func targets(_ plan: LeaderPlan) -> [String] { plan.moves.map(\.to.description).sorted() }

    @Test func `leadership moves to a last-resort node only if necessary, and never to a drained node`() throws {
        let n1 = try NodeName("n1")
        func plan(_ flags: [String: String]) throws -> LeaderPlan {
            LeaderPlan(away: n1, in: try state(leaders: ["n1", "n1"], flags: flags))
        }
        #expect(targets(try plan([:])) == ["n2", "n3"])
        #expect(targets(try plan(["n2": "drained"])) == ["n3", "n3"])
        #expect(targets(try plan(["n3": "leads_as_last_resort"])) == ["n2", "n2"])
        #expect(targets(try plan(["n2": "drained", "n3": "leads_as_last_resort"])) == ["n3", "n3"])
        let stuck = try plan(["n2": "drained", "n3": "drained"])
        #expect(stuck.moves.isEmpty && stuck.stuck.count == 2)
    }

    @Test func `leadership is not moved to a node that can't reach a quorum`() throws {
        var fleet = try state(leaders: ["n1", "n1"], flags: [:])
        fleet.nodes[1].peers = [0, 2].map {
            .init(name: fleet.nodes[$0].node.name, address: fleet.nodes[$0].node.address, isUp: false, values: [])
        }
        #expect(targets(LeaderPlan(away: try NodeName("n1"), in: fleet)) == ["n3", "n3"])
    }

    @Test func `members are not moved to an unexpected data directory or beyond a node's memory`() throws {
        func moves(_ change: (inout NodeOverview) -> Void) throws -> Int {
            let old = try state(leaders: Array(repeating: "n1", count: 8), flags: [:])
            var new = old.nodes[0]
            (new.node.id, new.node.name, new.servers) = (NodeID(high: 2, low: 2), try NodeName("n4"), [])
            change(&new)
            var fleet = FleetState(nodes: old.nodes + [new], clusters: [])
            fleet.clusters = old.clusters
            for index in fleet.clusters.indices {
                fleet.clusters[index].servers[old.nodes[0].node.name]?.values = [NamedValue("state_bytes", 100)]
            }
            return MemberPlan(fleet).moves.count
        }
        #expect(try moves { _ in } == 6)
        #expect(try moves { $0.values = [NamedValue("candidate_disk", 1)] } == 0)
        #expect(
            try moves {
                $0.freeCapacity.memory = FreeCapacity.Space(freeBytes: 250, bytesWithReserve: 900, smallBytes: 1)
            } == 2)
        #expect(
            try moves {
                $0.freeCapacity.memory = FreeCapacity.Space(freeBytes: 250, bytesWithReserve: 900, smallBytes: 1)
                $0.freeCapacity.memory?.usedBytes = 250
            } == 1, "a second member would fill the node to 90%")
    }

    @Test(arguments: ["drained", "leads_as_last_resort"])
    func `leaders are not spread onto drained or last-resort nodes`(flag: String) throws {
        let plan = LeaderPlan(evenlyIn: try state(leaders: ["n1", "n1", "n1", "n3"], flags: ["n3": flag]))
        #expect(targets(plan) == ["n2", "n2"])
        #expect(plan.moves.contains { $0.from.description == "n3" })
    }

    // MARK: Survivors

    private func survivor(
        _ node: String, _ state: String = "preCandidate", term: UInt64, index: UInt64, members: [Int] = [1, 2, 3, 4, 5]
    ) throws -> Survivor {
        let server = try server("c", on: node, state)
        return Survivor(
            id: server.id, uid: server.uid, cluster: ClusterID(high: 1, low: 1), state: state,
            leader: state == "leader" ? server.id : nil, members: try members.map { try ServerID("c@n\($0)") },
            voters: members.count, isVoter: true, end: (term, index),
            committed: 0)
    }

    @Test func `the surviving member with the later term is preferred even if its log is shorter`() throws {
        let (deposed, later) = (try survivor("n1", term: 1, index: 13_318), try survivor("n2", term: 2, index: 9_226))
        #expect(
            Survivors(chosen: deposed, among: [deposed, later]).objection?
                .hasPrefix("c@n2 has a more recent Raft log") == true)
        #expect(Survivors(chosen: later, among: [deposed, later]).objection == nil)
    }

    @Test func `a member that has missed its own removal does not count towards a majority`() throws {
        let removed = try survivor("n1", term: 1, index: 5, members: [1, 2, 3])
        let member = try survivor("n4", term: 2, index: 9, members: [2, 3, 4])
        #expect(Survivors(chosen: member, among: [removed, member]).objection == nil)
        #expect(
            Survivors(chosen: removed, among: [removed, member]).objection?
                .hasPrefix("c@n4 has a more recent Raft log") == true)
    }

    @Test func `a cluster that has a leader or a reachable majority is not shrunk`() throws {
        let all = try ["n1", "n2", "n3"].map {
            try survivor($0, $0 == "n3" ? "stopped" : "follower", term: 1, index: 5)
        }
        #expect(Survivors(chosen: all[0], among: all).objection?.hasPrefix("a majority is reachable") == true)
        let leader = try survivor("n4", "leader", term: 1, index: 5)
        #expect(Survivors(chosen: all[0], among: [all[0], leader]).objection == "c@n4 is the leader of the cluster")
        #expect(
            Survivors(chosen: all[0], among: [all[0], all[1], try survivor("n5", "lost", term: 0, index: 0)]).objection
                == nil)
    }
}
