import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a vote that is delayed by a slow disk, and arrives after the candidate has restarted.
@Suite struct LateVoteTests {
    @Test func `members have the same state after a leader was killed and a disk has stalled`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 500)
        #expect(fleet.leader(of: "c") == 1)
        // Stall the disk of node 3, so that node 2 is elected with only the vote of node 1.
        fleet[3].hasPromptDisk = false
        fleet.client(of: fleet[1]).ask(
            .transferLeadership(
                try #require(fleet.server("c", on: 1)).uid, to: fleet[2].name, timeoutMilliseconds: 1_000))
        #expect(fleet.run { fleet.leader(of: "c") == 2 })
        fleet.run(milliseconds: 1_500)
        let term = try #require(fleet.server("c", on: 2)).core.term
        // Append commands that are not durable on node 2 but reach the memory of node 3, and then kill nodes 1 and 2.
        fleet[2].hasPromptDisk = false
        _ = fleet.client(of: fleet[2]).add(5, 5, 5, to: try #require(fleet.server("c", on: 2)).uid)
        // Reconnect node 3, because it has acknowledged nothing in this term and the leader resends entries to it only
        // on a new connection.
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
