import FlotillaWire
import Testing

@testable import FlotillaKernel

/// Tests that a node monitor reports a node's current status, regardless of the order in which connections open and
/// close.
@Suite struct NodeWatchTests {
    @Test func `a monitored name stays up if a new node takes it before the old node is detected as down`() throws {
        let rig = try ScriptedRig()
        let leader = try rig.leader
        let other = rig.fleet[leader % 3 + 1]
        try rig.run("node \(other.name)")
        rig.fleet.vanish(other)
        // Simulate an earlier release, because a current node would be refused until the old node is detected as down.
        rig.fleet.olderNodes = [other.name]
        try rig.fleet.wipe(other, as: NodeID(high: 9, low: 9))
        // Wait long enough for the old node to be suspected and for its connection to be closed.
        rig.fleet.run(milliseconds: 8_000)
        #expect(rig.fleet[leader].kernel.peers.count { $0.name == other.name && $0.isUp } == 1)
        #expect(rig.fleet[leader].kernel.peers.count { $0.name == other.name } == 2)
        #expect(try rig.told(leader) == ["up \(other.name)"])
    }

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
