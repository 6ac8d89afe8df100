import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite("Automatic healing of clusters")
struct HealingTests {
    @Test func `a cluster grows from one voter to three without ever having two voters`() throws {
        let fleet = try KernelFleet.healing("a")
        try fleet.create()
        #expect(try fleet.add(1_000, at: 1) == 1_000)
        try fleet.addNode("n2", peers: ["n1": 1])
        #expect(fleet.obstacle(of: 2) == nil && fleet.members()?.members.count == 2 && fleet.voters() == [1])
        let summary = fleet[1].kernel.servers(named: try ClusterName("c"))[0]
        #expect(summary.shortage == "1 of 3 voters; no other node can take a member")
        try fleet.addNode("n3", peers: ["n1": 1])
        #expect(fleet.obstacle(of: 3) == nil && fleet.voters() == [1, 2, 3])
        #expect(fleet.steps == ["n2", "n3"].map { "adding c@\($0), because its wanted size is 3" })
        fleet.kill(fleet[1])
        #expect(try fleet.add(1, at: try fleet.servingLeader().node) == 1_001)
    }

    @Test func `a cluster gets its third voter when a decommission is cancelled`() throws {
        let fleet = try KernelFleet.healing("aaa")
        fleet.mark(3, .leaving, at: 1)
        try fleet.create()
        #expect(fleet.voters() == [1, 2])
        fleet.mark(3, .active, at: 1)
        #expect(fleet.run { fleet.voters() == [1, 2, 3] })
    }

    @Test func `only managed clusters move off a dead node, which deletes the old member on its return`() throws {
        let fleet = try KernelFleet.healing("abcc")
        try fleet.create(on: [1, 2, 3])
        try fleet.start("pinned", on: [1, 2, 3])
        fleet.kill(fleet[3])
        fleet.run(milliseconds: 29_000)
        #expect(fleet.steps == [])
        #expect(fleet.run { fleet.voters() == [1, 2, 4] })
        #expect(
            fleet.steps == ["moving c@n3 to n4, because node n3 is dead"] && fleet.voters(of: "pinned") == [1, 2, 3])
        try fleet.restart(3)
        #expect(fleet.run(atMost: 70_000) { fleet.server("c", on: 3) == nil })
    }

    @Test func `a member is not moved if its node is unreachable from only one follower`() throws {
        let fleet = try KernelFleet.healing("aaaa") { $0.replaceAfter = .seconds(2) }
        try fleet.create(on: [1, 2, 3])
        fleet.run(milliseconds: 3_000)
        let followers: [Int] = [1, 2, 3].filter { $0 != fleet.leader(of: "c") }
        fleet.cut(fleet[followers[0]], fleet[followers[1]])
        fleet.run(milliseconds: 6_000)
        #expect(fleet.steps == [])
    }

    @Test func `a membership change pins a cluster, and a resize makes it managed again`() throws {
        let fleet = try KernelFleet.healing("aaa")
        try fleet.create(on: [1, 2, 3])
        try fleet.changeMembers(.remove(try ServerID("c@n3")))
        fleet.run(milliseconds: 4_000)
        #expect(fleet.members()?.intent == Intent(voters: 2, isManaged: false) && fleet.steps == [])
        for size in [3, 1] {
            let (server, node) = try fleet.servingLeader()
            #expect(fleet.ask(.setIntent(server.uid, Intent(voters: size, isManaged: true)), at: node)?.changed != nil)
            #expect(fleet.run { fleet.voters().count == size && fleet.members()?.members.count == size })
        }
    }

    @Test func `no members or leaders are moved with auto-heal off`() throws {
        let fleet = try KernelFleet.healing("aaa") { $0.healsAutomatically = false }
        try fleet.create(on: [1])
        for number in 1...6 { try fleet.start("d\(number)", on: [1, 2, 3]) }
        fleet.run(milliseconds: 5_000)
        #expect(fleet.steps == [] && (1...6).allSatisfy { fleet.leader(of: "d\($0)") == 1 })
        #expect(fleet[1].kernel.servers(named: try ClusterName("c"))[0].shortage.hasSuffix("n1 has auto-heal off"))
    }

    @Test func `leaders are spread over the nodes, except for leaders that an operator has chosen`() throws {
        let fleet = try KernelFleet.healing("aaa")
        let names = (1...30).map { "d\($0)" }
        for name in names { try fleet.start(name, on: [1, 2, 3]) }
        fleet.run(milliseconds: 5_000)
        #expect((1...3).allSatisfy { node in names.count { fleet.leader(of: $0) == node } >= 5 })
        let best = try #require(fleet.leader(of: "d1"))
        let (uid, other) = (try #require(fleet.server("d1", on: best)).uid, best % 3 + 1)
        #expect(
            fleet.ask(.transferLeadership(uid, to: fleet[other].name, timeoutMilliseconds: 1_000), at: best) == .done)
        fleet.run(milliseconds: 65_000)
        #expect(fleet.leader(of: "d1") == other)
        #expect(fleet.nodes.flatMap(\.kernel.hostedServers).allSatisfy { $0.counters.leadershipsLeft == 0 })
    }

    @Test(arguments: [false, true])
    func `leadership leaves a drained or last-resort node without counting as a disk fault`(isDrained: Bool) throws {
        let fleet = try KernelFleet(3)
        if isDrained {
            fleet.ask(.fleet(.drainNode(true)), at: 1)
        } else {
            try fleet.restart(1) { $0.leadsAsLastResort = true }
        }
        try fleet.start("c", on: [1, 2, 3])
        #expect(fleet.run { fleet.leader(of: "c") ?? 1 > 1 })
        #expect(fleet.server("c", on: 1)?.counters.leadershipsLeft == 0)
    }

    @Test func `a cluster survives the loss of both members of a move, and cancels the move`() throws {
        let fleet = try KernelFleet.healing("abcc")
        try fleet.start("c", on: [1, 2, 3])
        try fleet.changeMembers(.move(try #require(fleet.server("c", on: 3)).uid, to: fleet[4].name))
        try #require(fleet.run { fleet.voters().count == 4 })
        for number in [3, 4] { fleet.kill(fleet[number]) }
        try fleet.restart(1)
        #expect(try fleet.add(1, at: try fleet.servingLeader().node) == 1)
        #expect(fleet.run { fleet.voters() == [1, 2, 3] })
    }

    @Test func `a member that returns after all other members have moved learns of its removal`() throws {
        let fleet = try KernelFleet(6)
        try fleet.start("c", on: [2, 1, 3])
        fleet.kill(fleet[1])
        for old in 1...3 {
            let uid = try #require(fleet.server("c", on: old)).uid
            try fleet.changeMembers(.move(uid, to: fleet[old + 3].name))
            try #require(fleet.run { fleet.voters() == Array(old + 1...old + 3) })
            if old > 1 { try fleet[old].kernel.deleteServer(of: try ClusterName("c")) }
        }
        try fleet.restart(1)
        #expect(fleet.run { fleet.server("c", on: 1)?.core.isRemoved == true })
    }

    @Test func `a new cluster uses the state machine version that an unreachable node has announced`() throws {
        let fleet = try KernelFleet.healing("aaa", machines: .versioned(SecondCode.self))
        fleet.kill(fleet[3])
        try fleet.restart(1)
        fleet.run(milliseconds: 1_500)
        try fleet.start("c", machine: "versioned", on: [1, 2, 3])
        #expect(fleet.server("c", on: 1)?.machineVersion == 2)
    }
}
