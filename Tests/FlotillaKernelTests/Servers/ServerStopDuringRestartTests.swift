import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a request to stop a member while an earlier request to restart the member waits for a slow disk.
@Suite struct ServerStopDuringRestartTests {
    /// The disk recovers either before or after the restart request has timed out.
    @Test(arguments: [200, 3_000])
    func `a member that is stopped during a restart stays stopped`(milliseconds: Int) throws {
        let fleet = try KernelFleet(3)
        let cluster = try ClusterName("c")
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let number = leader % 3 + 1
        let clients = [fleet.client(of: fleet[number]), fleet.client(of: fleet[number])]
        fleet.run(milliseconds: 1_000)
        fleet[number].hasPromptDisk = false
        let command = fleet.client(of: fleet[leader]).add(1, to: try #require(fleet.server("c", on: leader)).uid)
        #expect(command.count == 1)
        fleet.run(milliseconds: 20)
        let restart = clients[0].ask(.controlServer(cluster, .restart, timeoutMilliseconds: 1_000))
        fleet.run(milliseconds: 100)
        #expect(clients[0].response(restart) == nil, "its last writes are not durable yet")
        let stop = clients[1].ask(.controlServer(cluster, .stop, timeoutMilliseconds: 10_000))
        fleet.run(milliseconds: milliseconds)
        fleet[number].hasPromptDisk = true
        fleet.sync(fleet[number])
        fleet.run(milliseconds: 2_000)
        #expect(clients[1].response(stop) == .done)
        #expect(fleet.server("c", on: number) == nil, "the client was told that it has stopped, and it runs")
    }
}
