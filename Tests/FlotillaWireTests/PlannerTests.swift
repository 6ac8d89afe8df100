import FlotillaWire
import Testing

/// A fleet and a cluster, and the planner's steps carried out on them.
private struct Scene {
    var nodes: [NodeID: Planner.Node] = [:]
    var cluster: Planner.Cluster

    init(zones: String, on places: [Int], wanted: Int = 3, name: String = "c") throws {
        cluster = Planner.Cluster(
            name: try ClusterName(name), configuration: ClusterConfiguration(members: []), leader: .none)
        for (number, zone) in zones.enumerated() {
            nodes[Self.id(number)] = Planner.Node(name: try NodeName("n\(number)"), zone: "\(zone)", health: .stable)
        }
        for place in places { take(.add(try NodeName("n\(place)"))) }
        cluster.configuration.intent = Intent(voters: wanted, isManaged: true)
    }

    static func id(_ number: Int) -> NodeID { NodeID(high: 1, low: UInt64(number)) }
    var decision: Planner.Decision { Planner(nodes).decide(for: cluster) }
    var hosts: [Planner.Node] { cluster.configuration.voters.compactMap { nodes[$0.nodeID] } }
    var crowding: Int { Dictionary(grouping: hosts, by: \.zone).values.reduce(0) { $0 + $1.count * $1.count } }
    var distance: (Int, Int, Int) {
        (hosts.count { $0.health == .dead }, abs(hosts.count - cluster.configuration.wantedVoters), crowding)
    }

    mutating func take(_ step: Planner.Step) {
        switch step {
        case .add(let name):
            let id = nodes.first { $0.value.name == name }?.key ?? .none
            cluster.configuration.members.append(
                Member(
                    id: ServerID(cluster: cluster.name, node: name), uid: ServerUID(high: 1, low: id.low), nodeID: id,
                    address: NodeAddress(host: "h", port: 1)))
        case .remove(let member): cluster.configuration = cluster.configuration.removing(member.uid)
        case .move(let member, let name): for part in [Planner.Step.add(name), .remove(member)] { take(part) }
        }
    }
}

@Suite("The planner")
struct PlannerTests {
    @Test func `takes an absent voter out of the catalogue before a retired one that its majority needs`() throws {
        var scene = try Scene(zones: "aaaaa", on: [0, 1, 2, 3, 4])
        scene.cluster.name = ClusterName(catalogue: ClusterID(high: 1, low: 1))
        scene.cluster.absent = Set(scene.cluster.configuration.members.suffix(2).map(\.uid))
        for number in [3, 4] { scene.nodes[Scene.id(number)]?.health = .down }
        scene.nodes[Scene.id(0)]?.isRetired = true
        scene.nodes[Scene.id(0)]?.takesMembers = false
        var removed: [String] = []
        while case .take(.remove(let member), _) = scene.decision {
            removed.append(scene.cluster.absent.contains(member.uid) ? "absent" : "\(member.id.node)")
            scene.take(.remove(member))
        }
        #expect(removed == ["absent", "n0"])
    }

    @Test func `gets nearer with each step, and ends with the best spread`() throws {
        var random = SeededGenerator(seed: 1)
        for round in 0..<2_000 {
            let zones = String(
                (0...Int.random(in: 0...8, using: &random)).compactMap { _ in "abcd".randomElement(using: &random) })
            let places = (0..<zones.count).shuffled(using: &random).prefix(Int.random(in: 1...5, using: &random))
            var scene = try Scene(zones: zones, on: Array(places), wanted: 1 + round % 5, name: "c\(round)")
            if round.isMultiple(of: 2) { scene.nodes[Scene.id(0)]?.health = .dead }
            while case .take(let step, _) = scene.decision {
                let before = scene
                scene.take(step)
                try #require(scene.distance < before.distance)
                if case .move = step { #expect(scene.crowding <= before.crowding) }
            }
            guard !round.isMultiple(of: 2) else { continue }
            // The k-th member of a zone adds 2k - 1 to the crowding.
            let costs = Dictionary(grouping: zones) { $0 }.values.flatMap { (1...$0.count).map { 2 * $0 - 1 } }.sorted()
            #expect(
                scene.hosts.count == min(zones.count, 1 + round % 5)
                    && scene.crowding == costs.prefix(1 + round % 5).reduce(0, +))
        }
    }

    @Test func `waits for a dead zone, and for a target to be stable`() throws {
        var scene = try Scene(zones: "abcac", on: [0, 1, 2])
        scene.nodes[Scene.id(2)]?.health = .dead
        let moves = [Planner.Node.Health.dead, .up, .stable].map { health in
            scene.nodes[Scene.id(4)]?.health = health
            return if case .take = scene.decision { true } else { false }
        }
        #expect(moves == [false, false, true])
    }

    @Test func `moves no pinned cluster, and spreads non-voters separately`() throws {
        var scene = try Scene(zones: "abcad", on: [0, 1, 2, 3], wanted: 4)
        #expect(scene.decision != .rest)
        scene.cluster.configuration.intent?.isManaged = false
        #expect(scene.decision == .rest)
        scene.cluster.configuration.intent = Intent(voters: 3, isManaged: true)
        scene.cluster.configuration.members[3].role = .nonVoter
        #expect(scene.decision == .rest)
    }

    @Test func `gives the catalogue as many voters as survive a zone`() throws {
        let sizes = try ["a", "aa", "abcd", "aaaaa", "aabbc", "aaaabc"].map {
            Planner(try Scene(zones: $0, on: []).nodes).catalogueSize
        }
        #expect(sizes == [1, 3, 3, 5, 5, 3])
    }
}
