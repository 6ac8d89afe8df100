import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests an operator who runs `node rebuild`, but finds the data directory before any member was replaced. Later, the
/// node again starts without the directory mounted.
@Suite struct EmptyNodeLostDiskFoundTests {
    @Test func `an earlier rebuild request does not apply when the node is empty a second time`() throws {
        let fleet = try KernelFleet(5)
        fleet.run(milliseconds: 50)
        try fleet.start("c", on: [1, 2, 3, 4, 5])
        let disk = fleet[5].id
        fleet.kill(fleet[5])
        fleet.run(milliseconds: 1_000)
        // Make the node's address unreachable, which prevents its member from being replaced.
        fleet.closedAddresses = [fleet[5].address]
        try fleet.wipe(fleet[5], as: NodeID(high: 9, low: 1))
        fleet.run(milliseconds: 3_000)
        for number in 1...4 {
            let client = fleet.client(of: fleet[number])
            let asked = client.ask(.rebuildNode(fleet[5].name))
            #expect(client.response(asked) == .done)
        }
        fleet.run(milliseconds: 3_000)
        fleet.kill(fleet[5])
        fleet.closedAddresses = []
        try fleet.restart(fleet[5], as: disk)
        fleet.run(milliseconds: 5_000)
        let server = try #require(fleet.server("c", on: 5))
        #expect(server.core.committedConfiguration.isVoter(server.uid))

        fleet.kill(fleet[5])
        fleet.run(milliseconds: 1_000)
        try fleet.wipe(fleet[5], as: NodeID(high: 9, low: 2))
        fleet.run(milliseconds: 10_000)
        #expect(
            fleet.server("c", on: 5) == nil,
            "no operator has said that it is gone this time, and ten minutes are not over")
    }
}
