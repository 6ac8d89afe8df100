import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests commands of a deposed leader whose entries were overwritten by another leader.
@Suite struct DisplacedCommandTests {
    private struct Scene {
        var fleet: KernelFleet
        var client: TestClient
        var number: UInt64
        var old: Int
        var heir: Int
        var others: [Int]
    }

    /// Sets up a five-member cluster whose leader has replicated its last command to only one follower, called the
    /// heir, and is then partitioned from all members.
    private func scene() throws -> Scene {
        let fleet = try KernelFleet(5)
        try fleet.start("c", on: [1, 2, 3, 4, 5])
        let old = try #require(fleet.leader(of: "c"))
        let heir = old % 5 + 1
        let others = (1...5).filter { $0 != old && $0 != heir }
        for other in others {
            fleet.cut(fleet[old], fleet[other])
            fleet.cut(fleet[heir], fleet[other])
        }
        let client = fleet.client(of: fleet[old])
        let server = try #require(fleet.server("c", on: old))
        let number = client.add(100, to: server.uid)[0]
        #expect(fleet.server("c", on: heir)?.core.lastIndex == server.core.lastIndex)
        fleet.cut(fleet[old], fleet[heir])
        return Scene(fleet: fleet, client: client, number: number, old: old, heir: heir, others: others)
    }

    /// Elects another member, whose first entry overwrites the command in the old leader's log but does not reach the
    /// heir. This follows the second and third steps of figure 8 in the Raft paper.
    private func displace(_ scene: Scene) throws {
        let fleet = scene.fleet
        for other in scene.others { fleet[other].hasPromptDisk = false }
        // Votes are made durable one by one, so that the new leader's first entry is only on the old leader's disk.
        let hasLeader = { scene.others.contains { fleet.server("c", on: $0)?.core.role == .leader } }
        #expect(
            fleet.run {
                for other in scene.others where !hasLeader() {
                    fleet.sync(fleet[other])
                    fleet.settle()
                }
                return hasLeader()
            })
        fleet.heal()
        for other in scene.others { fleet.cut(fleet[scene.heir], fleet[other]) }
        fleet.cut(fleet[scene.heir], fleet[scene.old])
        let before = try #require(fleet.server("c", on: scene.old)).core.logEpoch
        #expect(fleet.run { (fleet.server("c", on: scene.old)?.core.logEpoch ?? before) != before })
    }

    @Test func `an overwritten command is not rejected while another log may still restore it`() throws {
        let scene = try scene()
        let fleet = scene.fleet
        try displace(scene)
        // The command is still in the heir's log, so its outcome can't be known yet.
        #expect(scene.client.rejections[scene.number] == nil)

        // Kill the other members, including the leader that overwrote the command, so that they lose their non-durable
        // entries. The heir can then become leader and restore the command.
        for other in scene.others {
            fleet.kill(fleet[other])
            fleet[other].hasPromptDisk = true
        }
        fleet.heal()
        fleet.cut(fleet[scene.old], fleet[scene.heir])
        // Restart two of the killed members, which cannot form a majority without the heir.
        for other in scene.others.prefix(2) {
            fleet.cut(fleet[scene.old], fleet[other])
            try fleet.restart(fleet[other])
        }
        #expect(fleet.run { fleet.server("c", on: scene.heir)?.core.readyToServe == true })
        fleet.heal()
        #expect(fleet.run { scene.client.rejections[scene.number] != nil })
        #expect(scene.client.rejections[scene.number]?.code == .outcomeUnknown)
        let heir = try #require(fleet.server("c", on: scene.heir))
        let asking = fleet.client(of: fleet[scene.heir])
        #expect(asking.number(asking.query(heir.uid, .leader)) == 100)
    }
}
