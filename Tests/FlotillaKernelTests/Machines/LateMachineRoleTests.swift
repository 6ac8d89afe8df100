import FlotillaConsensus
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a member that becomes leader before its state machine is restored, so that the role notification is delayed.
@Suite struct LateMachineRoleTests {
    @Test func `a state machine restored after two elections runs its leader effects only once`() async throws {
        let rig = try ScriptedRig(3)
        let fleet = rig.fleet
        let files = try await FleetFiles(fleet)
        #expect(try rig.run("lead call it") == "did lead")
        for number in 1...3 { await files.snapshot(on: number) }
        await files.run(milliseconds: 1_500)
        for number in 1...3 { fleet.kill(fleet[number]) }
        // Restart all nodes with slow restores, so that a leader is elected before its state machine exists.
        for number in 1...3 { try await files.restart(number) }
        files.duration = { job in if case .restore = job.work { 4_000 } else { 0 } }
        #expect(await files.run { fleet.leader(of: "c") != nil })
        let first = try rig.leader
        let calls = fleet[first].calls.count
        await files.run(milliseconds: 100)
        for other in 1...3 where other != first { fleet.cut(fleet[first], fleet[other]) }
        await files.run(milliseconds: 700)
        fleet.heal()
        fleet[first].kernel.engine.step(try #require(fleet.server("c", on: first)), .triggerElection)
        await files.run(milliseconds: 500)
        #expect(fleet.leader(of: "c") == first)
        #expect(fleet.server("c", on: first)?.hasMachine == false)
        await files.run(milliseconds: 6_000)
        #expect(fleet.leader(of: "c") == first)
        #expect(fleet[first].calls.count - calls == 1)
    }
}
