import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a leader whose node lacks the state machine, while the only other running member lags far behind.
@Suite struct HandoverToLaggingMemberTests {
    @Test func `commands do not fail while a healthy member catches up`() throws {
        var configuration = KernelConfiguration()
        configuration.raft = RaftSettings(followerWindowEntries: 100)
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 500)
        #expect(fleet.leader(of: "c") == 1)
        let uid = try #require(fleet.server("c", on: 1)).uid
        // Node 3 is down while 10,000 commands are written.
        fleet.kill(fleet[3])
        let client = fleet.client(of: fleet[1])
        for _ in 0..<10 {
            client.submit(Array(repeating: TestClient.addition(1), count: 1_000), to: uid)
            fleet.run(milliseconds: 50)
        }
        fleet.run(milliseconds: 1_500)
        // Stop all nodes, and restart node 1 without the state machine and node 3 with it. The network delay limits
        // replication to 100 entries per 40 ms.
        fleet.kill(fleet[1])
        fleet.kill(fleet[2])
        fleet.machinesOfNodes[fleet[1].name] = MachineRegistry()
        fleet.delay = { _, _ in Duration.milliseconds(20) }
        try fleet.restart(fleet[1])
        try fleet.restart(fleet[3])
        #expect(fleet.run { fleet.leader(of: "c") == 1 })
        let late = fleet.client(of: fleet[1])
        let server = try #require(fleet.server("c", on: 1))
        var hasCaughtUp = false
        var roundsAfter = 0
        while fleet.leader(of: "c") == 1, roundsAfter < 30 {
            let number = late.add(1, to: uid)[0]
            fleet.run(milliseconds: 100)
            #expect(late.rejection(number)?.code != .halted)
            hasCaughtUp =
                hasCaughtUp || server.core.peerOverview.contains { $0.isUp && $0.match == server.core.lastIndex }
            if hasCaughtUp { roundsAfter += 1 }
        }
        #expect(fleet.leader(of: "c") == 3)
    }
}
