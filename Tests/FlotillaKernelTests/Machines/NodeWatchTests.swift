import FlotillaWire
import Testing

@testable import FlotillaKernel

/// Machines that monitor nodes are told whether a node is up now, in whatever order connections come and go.
@Suite struct NodeWatchTests {
    @Test func `a node that is back under its name is up, though the old one is missed only afterwards`() throws {
        let rig = try ScriptedRig()
        let leader = try rig.leader
        let other = rig.fleet[leader % 3 + 1]
        try rig.run("node \(other.name)")
        rig.fleet.vanish(other)
        // A node with a roster is kept out until the old one is missed.
        rig.fleet.olderNodes = [other.name]
        try rig.fleet.wipe(other, as: NodeID(high: 9, low: 9))
        // Long enough for the old node to be suspected, and its connection to be closed.
        rig.fleet.run(milliseconds: 8_000)
        #expect(rig.fleet[leader].kernel.peers.count { $0.name == other.name && $0.isUp } == 1)
        #expect(rig.fleet[leader].kernel.peers.count { $0.name == other.name } == 2)
        #expect(try rig.told(leader) == ["up \(other.name)"])
    }

    @Test func `a node with a roster is up only after the old one of its name is missed`() throws {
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
