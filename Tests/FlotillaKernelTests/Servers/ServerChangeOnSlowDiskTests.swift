import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests deleting a member, or shrinking its cluster, while the disk of the member's node is slow.
@Suite struct ServerChangeOnSlowDiskTests {
    @Test(arguments: [ServerControl.delete, .shrink])
    func `a deletion or shrink is confirmed only when it is durable`(change: ServerControl) throws {
        let fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        fleet.run(milliseconds: 1_500)
        let client = fleet.client(of: fleet[1])
        fleet[1].hasPromptDisk = false
        let asked = client.ask(.controlServer(try ClusterName("c"), change, timeoutMilliseconds: 5_000))
        fleet.run(milliseconds: 200)
        #expect(client.response(asked) == nil, "a power failure would undo it")
        fleet[1].hasPromptDisk = true
        fleet.sync(fleet[1])
        #expect(fleet.run(atMost: 500) { client.response(asked) == .done })
    }

    @Test func `a repeated deletion request also waits until the deletion is durable`() throws {
        let fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        fleet.run(milliseconds: 1_500)
        let client = fleet.client(of: fleet[1])
        fleet[1].hasPromptDisk = false
        let name = try ClusterName("c")
        client.ask(.controlServer(name, .delete, timeoutMilliseconds: 300))
        fleet.run(milliseconds: 500)
        let again = client.ask(.controlServer(name, .delete, timeoutMilliseconds: 5_000))
        fleet.run(milliseconds: 200)
        #expect(client.response(again) == nil, "a power failure would undo it")
        fleet.sync(fleet[1])
        #expect(fleet.run(atMost: 500) { client.response(again) == .done })
    }

    @Test func `a deletion request that times out before it is durable reports an unknown outcome`() throws {
        let fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        fleet.run(milliseconds: 1_500)
        let client = fleet.client(of: fleet[1])
        fleet[1].hasPromptDisk = false
        let asked = client.ask(.controlServer(try ClusterName("c"), .delete, timeoutMilliseconds: 300))
        fleet.run(milliseconds: 500)
        guard case .error(let error)? = client.response(asked) else {
            Issue.record("no error: \(String(describing: client.response(asked)))")
            return
        }
        #expect(error.code == .outcomeUnknown)
    }
}
