import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests nodes that are killed soon after a state machine has requested effects, possibly before the members' applied
/// indexes are recorded.
@Suite struct EffectsAfterCrashTests {
    @Test(arguments: [(1, 200), (1, 2_000), (3, 200), (3, 2_000)])
    func `effects from before a node restart are not executed again`(members: Int, milliseconds: Int) throws {
        let rig = try ScriptedRig(members)
        rig.fleet.run(milliseconds: 1_500)
        #expect(try rig.run("call first") == "did call")
        #expect(try rig.run("append one") == "did append")
        rig.fleet.run(milliseconds: milliseconds)
        for number in 1...members { rig.fleet.kill(rig.fleet[number]) }
        for number in 1...members { try rig.fleet.restart(rig.fleet[number]) }
        #expect(rig.fleet.run { rig.fleet.leader(of: "c") != nil })
        rig.fleet.run(milliseconds: 1_000)
        let calls = (1...members).map { rig.fleet[$0].calls.count }.reduce(0, +)
        let told = try rig.told(try rig.leader)
        #expect(calls == 1)
        #expect(told == ["one"])
    }

    @Test func `a member that is stopped and started again does not execute any effect twice`() throws {
        let rig = try ScriptedRig(1)
        #expect(try rig.run("call first") == "did call")
        #expect(try rig.run("append one") == "did append")
        let name = try ClusterName("c")
        #expect(rig.fleet[1].kernel.stopServer(of: name) == nil)
        rig.fleet.run(milliseconds: 100)
        #expect(rig.fleet[1].kernel.startServer(of: name) == nil)
        #expect(rig.fleet.run { rig.fleet.leader(of: "c") != nil })
        rig.fleet.run(milliseconds: 1_000)
        #expect(rig.fleet[1].calls.count == 1)
        #expect(try rig.told(1) == ["one"])
    }
}
