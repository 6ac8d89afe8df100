import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests removals while the disk of one of three members hangs. The member's node still responds to messages until the
/// hang makes the node exit.
@Suite struct RemovalWithStalledDiskTests {
    /// The error names the member with the hung disk, regardless of the client's timeout.
    @Test(arguments: [5_000, 30_000] as [UInt32])
    func `a member is not removed while the disk of a remaining voter hangs`(timeout: UInt32) throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let well = leader % 3 + 1
        let sick = 6 - leader - well
        let server = try #require(fleet.server("c", on: leader))
        let client = fleet.client(of: fleet[leader])
        fleet.run(milliseconds: 1_000)
        fleet[sick].hasPromptDisk = false
        #expect(client.number(client.add(1, to: server.uid)[0]) == 1)
        fleet.run(milliseconds: 3_000)
        try #require(fleet.leader(of: "c") == leader)

        let id = ServerID(cluster: try ClusterName("c"), node: fleet[well].name)
        let asked = client.ask(.changeMembers(server.uid, .remove(id), waits: true, timeoutMilliseconds: timeout))
        #expect(fleet.run(atMost: 5_500) { client.response(asked) != nil })
        guard case .error(let error)? = client.response(asked) else {
            Issue.record("\(String(describing: client.response(asked)))")
            return
        }
        #expect(error.code == .clusterChangeNotPermitted && error.message.contains("c@n\(sick)"), "\(error)")
        // After ten seconds, the node with the hung disk exits and does not return.
        _ = fleet.run(atMost: 15_000) { fleet[sick].failure != nil }
        #expect(fleet[sick].failure != nil)
        fleet.kill(fleet[sick])
        fleet.run(milliseconds: 10_000)
        #expect(server.core.configuration.voters.count == 3)
        #expect(
            client.number(client.add(1, to: server.uid)[0]) == 2, "two of three are well, and nobody can lead any more")
    }
}
