import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests that a node monitor reports a node's current status, regardless of the order in which connections open and
/// close.
@Suite struct NodeWatchTests {
    @Test func `a wiped node of the current release comes up only after its old ID is reported as down`() throws {
        let rig = try ScriptedRig()
        let leader = try rig.leader
        let other = rig.fleet[leader % 3 + 1]
        try rig.run("node \(other.name)")
        rig.fleet.vanish(other)
        try rig.fleet.wipe(other, as: NodeID(high: 9, low: 9))
        rig.fleet.run(milliseconds: 8_000)
        #expect(try rig.told(leader) == ["up", "nodedown", "up"].map { "\($0) \(other.name)" })
    }
}
