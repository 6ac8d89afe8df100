import FlotillaFleet
import FlotillaWire
import Testing

@Suite struct RepairPlanTests {
    private var scene: Scene

    init() throws {
        scene = try Scene(zones: "aaa", on: [0, 1, 2])
        scene.cluster.configuration.intent = Intent(voters: 3, isManaged: false)
    }

    private var members: [Member] { scene.cluster.configuration.members }

    @Test mutating func `a lost member of a pinned cluster is replaced on its node, even while another catches up`() {
        (scene.cluster.lost, scene.cluster.isCatchingUp) = ([members[2].uid], true)
        #expect(scene.decision.step == .replace(members[2], on: Scene.id(2)))
    }

    @Test mutating func `a corrupted member stays while its vote is needed, or while another member catches up`() {
        scene.cluster.corrupted = [members[2].uid]
        #expect(scene.decision.step == .replace(members[2], on: Scene.id(2)))
        scene.cluster.absent = [members[1].uid]
        #expect(scene.decision.step == nil)
        (scene.cluster.absent, scene.cluster.isCatchingUp) = ([], true)
        #expect(scene.decision.step == nil && scene.planner.needsRepair(scene.cluster))
    }

    @Test mutating func `a member is rebuilt only on a new data directory that is reachable and has the capacity`() {
        scene.nodes[Scene.id(9)] = scene.nodes[Scene.id(2)]
        scene.nodes[Scene.id(2)]?.isReplaced = true
        scene.nodes[Scene.id(2)]?.health = .down
        #expect(scene.decision.step == nil)
        scene.nodes[Scene.id(9)]?.isReached = true
        #expect(scene.decision.step == .replace(members[2], on: Scene.id(9)))
        scene.cluster.verdicts[Scene.id(9)] = .refused(.lacks(.disk))
        #expect(
            scene.decision.step == nil && scene.planner.refusedRepairs(of: scene.cluster).map(\.disk) == [Scene.id(9)])
    }

    @Test func `members are not spread over zones while a running node has no zone`() throws {
        var scene = try Scene(zones: "aaab", on: [0, 1, 2])
        #expect(scene.target == "n3")
        scene.nodes[Scene.id(0)]?.zone = ""
        #expect(scene.decision == .rest)
    }

    @Test func `a crowded node receives the member of a dead node, but no member that only improves the spread`() throws
    {
        var scene = try Scene(zones: "aaab", on: [0, 1, 2])
        scene.cluster.crowded[Scene.id(3)] = .crowded(.memory)
        #expect(
            scene.decision
                == .blocked(reason: "members share a zone, and node n3 would use more than 80% of its memory for data"))
        scene.kill(2)
        #expect(scene.target == "n3")
    }
}
