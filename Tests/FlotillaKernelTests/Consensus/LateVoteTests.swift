import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaKernel

/// A vote that was slow to reach the disk arrives after its candidate was restarted.
@Suite struct LateVoteTests {
    @Test func `members have the same state after a leader was killed and a disk has stalled`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 500)
        #expect(fleet.leader(of: "c") == 1)
        // The disk of node 3 stalls; node 2 is elected by node 1.
        fleet[3].hasPromptDisk = false
        fleet.client(of: fleet[1]).ask(
            .transferLeadership(
                try #require(fleet.server("c", on: 1)).uid, to: fleet[2].name, timeoutMilliseconds: 1_000))
        #expect(fleet.run { fleet.leader(of: "c") == 2 })
        fleet.run(milliseconds: 1_500)
        let term = try #require(fleet.server("c", on: 2)).core.term
        // Nodes 1 and 2 are killed, with commands that are not on node 2's disk. Node 3 has them in memory.
        fleet[2].hasPromptDisk = false
        _ = fleet.client(of: fleet[2]).add(5, 5, 5, to: try #require(fleet.server("c", on: 2)).uid)
        // Node 3 has acknowledged nothing in this term, so only a new connection brings it the commands.
        fleet.cut(fleet[2], fleet[3])
        fleet.heal()
        fleet.run(milliseconds: 700)
        fleet.kill(fleet[1])
        fleet.kill(fleet[2])
        fleet[2].hasPromptDisk = true
        try fleet.restart(fleet[2])
        fleet.run(milliseconds: 1_500)
        #expect(fleet.server("c", on: 2)?.core.term == term)
        #expect(fleet.leader(of: "c") == nil)
        // The disk of node 3 recovers.
        fleet[3].hasPromptDisk = true
        fleet.sync(fleet[3])
        #expect(fleet.run { fleet.leader(of: "c") != nil })
        let leader = try #require(fleet.leader(of: "c"))
        let server = try #require(fleet.server("c", on: leader))
        let client = fleet.client(of: fleet[leader])
        let command = client.add(1, 1, 1, 1, 1, 1, to: server.uid)[5]
        #expect(fleet.run { client.number(command) != nil })
        fleet.run(milliseconds: 1_000)
        let values = try [2, 3].map { number in
            let other = fleet.client(of: fleet[number])
            return other.number(other.query(try #require(fleet.server("c", on: number)).uid, .local))
        }
        #expect(values[0] == values[1])
    }
}
