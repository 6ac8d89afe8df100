import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a member that has applied an entry that is not durable on its own disk yet. The member's node is killed and
/// restarted, and receives the entry again.
@Suite struct MemberEffectsAfterCrashTests {
    @Test(arguments: [false, true], [false, true])
    func `effects addressed to one member run once despite a crash`(leads: Bool, appends: Bool) throws {
        let rig = try ScriptedRig(3)
        let fleet = rig.fleet
        fleet.run(milliseconds: 1_500)
        let leader = try rig.leader
        let hurt = leads ? leader : leader % 3 + 1
        fleet[hurt].hasPromptDisk = false
        #expect(try rig.run("\(appends ? "appendon" : "callon") n\(hurt) hello") != nil)
        fleet.run(milliseconds: 50)
        if !appends { #expect(fleet[hurt].calls.isEmpty, "it is not on this member's own disk") }
        fleet.kill(fleet[hurt])
        fleet[hurt].hasPromptDisk = true
        try fleet.restart(fleet[hurt])
        #expect(fleet.run { fleet.leader(of: "c") != nil })
        fleet.run(milliseconds: 3_000)
        if appends {
            let told = try rig.told(hurt)
            #expect(told == ["hello"])
        } else {
            #expect(fleet[hurt].calls.count == 1)
        }
    }
}
