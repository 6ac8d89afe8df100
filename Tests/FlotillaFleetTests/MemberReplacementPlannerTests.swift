import FlotillaConsensus
import FlotillaFleet
import FlotillaWire
import Testing

@Suite("The member replacement planner")
struct MemberReplacementPlannerTests {
    private func unfit(_ change: (inout MemberFitness) -> Void) -> MemberFitness {
        var fitness = MemberFitness()
        change(&fitness)
        return fitness
    }

    @Test(arguments: 0..<5) func `a resize removes unfit voters first`(first: Int) throws {
        let faults = [
            unfit { $0.disk = .low }, unfit { $0.memory = .exhausted }, unfit { $0.storesEntries = false },
            unfit { $0.appliesEntries = false },
        ]
        for fault in faults {
            var scene = try Scene(zones: "aaaaa", on: [0, 1, 2, 3, 4])
            let names = try [first, (first + 1) % 5].map { try NodeName("n\($0)") }
            for name in names { scene.cluster.fitness[name] = fault }
            while case .take(let step, _) = scene.decision { scene.apply(step) }
            #expect(scene.hosts.count == 3 && !scene.hosts.contains { names.contains($0.name) })
        }
    }

    @Test func `a resize is blocked if every removal would cost a fit majority`() throws {
        var scene = try Scene(zones: "aaaaa", on: [0, 1, 2, 3, 4])
        for number in 0..<4 {
            scene.cluster.fitness[try NodeName("n\(number)")] = unfit {
                if number < 2 { $0.disk = .exhausted } else { $0.appliesEntries = false }
            }
        }
        guard case .blocked(let reason) = scene.decision else {
            Issue.record("the decision is \(scene.decision)")
            return
        }
        #expect(reason.hasPrefix("c would lose its working majority: c@n"))
    }

    @Test func `an unreachable catalogue voter is removed before a retired voter that the majority needs`() throws {
        var scene = try Scene(zones: "aaaaa", on: [0, 1, 2, 3, 4])
        scene.cluster.name = ClusterName(catalogue: ClusterID(high: 1, low: 1))
        scene.cluster.absent = Set(scene.cluster.configuration.members.suffix(2).map(\.uid))
        for number in [3, 4] { scene.nodes[Scene.id(number)]?.health = .down }
        scene.nodes[Scene.id(0)]?.isRetired = true
        scene.nodes[Scene.id(0)]?.takesMembers = false
        var removed: [String] = []
        while case .take(.remove(let member), _) = scene.decision {
            removed.append(scene.cluster.absent.contains(member.uid) ? "absent" : "\(member.id.node)")
            scene.apply(.remove(member))
        }
        #expect(removed == ["absent", "n0"])
    }

    @Test func `every healing step makes progress, and healing ends with the best spread over zones`() throws {
        var random = SplitMix64(seed: 1)
        for round in 0..<2_000 {
            let zones = String(
                (0...Int.random(in: 0...8, using: &random)).compactMap { _ in "abcd".randomElement(using: &random) })
            let places = (0..<zones.count).shuffled(using: &random).prefix(Int.random(in: 1...5, using: &random))
            var scene = try Scene(zones: zones, on: Array(places), wanted: 1 + round % 5, name: "c\(round)")
            if round.isMultiple(of: 2) { scene.kill(0) }
            while case .take(let step, _) = scene.decision {
                let before = scene
                scene.apply(step)
                try #require(scene.distance < before.distance)
                if case .move = step { #expect(scene.crowding <= before.crowding) }
            }
            guard !round.isMultiple(of: 2) else { continue }
            // `crowding` is the sum of the squared member counts of the zones, so the k-th member of a zone adds 2k -
            // 1.
            let costs = Dictionary(grouping: zones) { $0 }.values.flatMap { (1...$0.count).map { 2 * $0 - 1 } }.sorted()
            #expect(
                scene.hosts.count == min(zones.count, 1 + round % 5)
                    && scene.crowding == costs.prefix(1 + round % 5).reduce(0, +))
        }
    }

    @Test func `a dead member is moved only once a node in a suitable zone is stable`() throws {
        var scene = try Scene(zones: "abcac", on: [0, 1, 2])
        scene.kill(2)
        let moves = [DeadNodeDetector.Health.down, .up, .stable].map { health in
            scene.nodes[Scene.id(4)]?.health = health
            return if case .take = scene.decision { true } else { false }
        }
        #expect(moves == [false, false, true])
    }

    @Test func `a pinned cluster is not moved, and non-voters are spread over zones separately`() throws {
        var scene = try Scene(zones: "abcad", on: [0, 1, 2, 3], wanted: 4)
        #expect(scene.decision != .rest)
        scene.cluster.configuration.intent?.isManaged = false
        #expect(scene.decision == .rest)
        scene.cluster.configuration.intent = Intent(voters: 3, isManaged: true)
        scene.cluster.configuration.members[3].role = .nonVoter
        #expect(scene.decision == .rest)
    }

    @Test func `the catalogue gets five voters unless only three would survive the loss of a zone`() throws {
        let sizes = try ["a", "aa", "abcd", "aaaaa", "aabbc", "aaaabc"].map {
            MemberReplacementPlanner(try Scene(zones: $0, on: []).nodes).catalogueSize()
        }
        #expect(sizes == [1, 3, 3, 5, 5, 3])
    }

    @Test func `the catalogue's size counts voters until they are dead, and other nodes while they are up`() throws {
        var scene = try Scene(zones: "aaaaaa", on: [0, 1, 2, 3, 4])
        for number in [4, 5] { scene.nodes[Scene.id(number)]?.health = .down }
        #expect(scene.planner.catalogueSize(with: scene.cluster.configuration) == 5)
        scene.kill(4)
        #expect(scene.planner.catalogueSize(with: scene.cluster.configuration) == 3)
    }

    @Test func `a cluster does not grow onto the node that is needed to replace a dead voter`() throws {
        var scene = try Scene(zones: "aaaa", on: [0, 1, 2], wanted: 5)
        scene.kill(2)
        scene.nodes[Scene.id(3)]?.health = .up
        #expect(scene.decision == .blocked(reason: "node n2 is dead, and node n3 has not been up for long enough"))
    }

    @Test(arguments: [3, 4], [Eligibility.Verdict.usesReserve(.memory), .refused(.lacks(.disk))])
    func `a move waits for a node with free capacity`(tight: Int, verdict: Eligibility.Verdict) throws {
        var scene = try Scene(zones: "aaaaa", on: [0, 1, 2])
        scene.kill(2)
        scene.cluster.verdicts[Scene.id(tight)] = verdict
        let targets = [DeadNodeDetector.Health.stable, .up, .down].map { health in
            scene.nodes[Scene.id(7 - tight)]?.health = health
            return scene.target
        }
        #expect(targets == ["n\(7 - tight)", nil, verdict.obstacle == nil ? "n\(tight)" : nil])
    }

    @Test func `spreading over zones uses no reserved capacity, and the reason names node and resource`() throws {
        var scene = try Scene(zones: "aabc", on: [0, 1, 2])
        scene.cluster.verdicts[Scene.id(3)] = .usesReserve(.disk)
        #expect(
            scene.decision
                == .blocked(reason: "members share a zone, and node n3 has too little disk space for the member"))
    }

    @Test func `a member whose node has a new data directory is moved only if that node rejects a rebuild`() throws {
        var scene = try Scene(zones: "aaaaa", on: [0, 1, 2])
        scene.kill(2)
        scene.nodes[Scene.id(4)]?.name = try NodeName("n2")
        #expect(scene.target == nil && scene.planner.votersIfShort(scene.cluster.configuration) == 2)
        scene.nodes[Scene.id(2)]?.isReplaced = true
        #expect(scene.decision == .blocked(reason: "c@n2 is about to be rebuilt"))
        scene.cluster.verdicts[Scene.id(4)] = .refused(.lacks(.memory))
        #expect(scene.target == "n3")
    }

    @Test func `the old and the new member of a move count as one voter for under-replication`() throws {
        var scene = try Scene(zones: "aaaa", on: [0, 1, 2, 3])
        let members = scene.cluster.configuration.members
        scene.cluster.configuration.formatLevel = .healing
        scene.cluster.configuration.move = .init(old: members[2].uid, new: members[3].uid)
        #expect(scene.planner.votersIfShort(scene.cluster.configuration) == nil)
        scene.kill(1)
        #expect(scene.planner.votersIfShort(scene.cluster.configuration) == 2)
    }
}
