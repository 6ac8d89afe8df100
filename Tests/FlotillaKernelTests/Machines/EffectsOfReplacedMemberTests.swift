import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests the replacement of a corrupted member that had already executed an effect addressed to its node. The new
/// member on the same node applies the Raft log from the beginning.
@Suite struct EffectsOfReplacedMemberTests {
    @Test(arguments: [false, true])
    func `a replacement member does not repeat the effects of its predecessor`(appends: Bool) throws {
        let rig = try ScriptedRig(3)
        let fleet = rig.fleet
        let leader = try rig.leader
        let hurt = leader % 3 + 1
        #expect(try rig.run("\(appends ? "appendon" : "callon") n\(hurt) hello") != nil)
        fleet.run(milliseconds: 1_500)
        if appends { #expect(try rig.allAreTold(["hello"])) } else { #expect(fleet[hurt].calls.count == 1) }

        let old = try rig.uid(hurt)
        fleet.kill(fleet[hurt])
        try fleet.restart(fleet[hurt], corrupted: [old])
        #expect(
            fleet.run(atMost: 60_000) {
                guard let server = fleet.server("c", on: hurt), let other = fleet.server("c", on: leader) else {
                    return false
                }
                return server.uid != old && server.applied == other.applied && server.applied > .zero
            })
        fleet.run(milliseconds: 2_000)
        if appends {
            #expect(try rig.told(leader) == ["hello"], "the command was appended again, and applied by all")
        } else {
            #expect(fleet[hurt].calls.count == 1, "the handler was called again")
        }
    }
}
