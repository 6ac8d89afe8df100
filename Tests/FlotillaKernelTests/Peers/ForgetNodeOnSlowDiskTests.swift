import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests `node forget` while an earlier write-ahead log record about the same node is not durable yet.
@Suite struct ForgetNodeOnSlowDiskTests {
    @Test func `forgetting a node is not confirmed when only an earlier record about it is durable`() throws {
        let fleet = try KernelFleet(2)
        let node = fleet[1]
        fleet.run(milliseconds: 500)
        fleet.kill(fleet[2])
        node.hasPromptDisk = false
        // Restart node 2, so that node 1 writes a record about the new run.
        try fleet.restart(fleet[2])
        #expect(fleet.run { node.kernel.engine.isConnected(to: fleet[2].name) })
        fleet.kill(fleet[2])
        fleet.run(milliseconds: 50)
        let earlier = node.unsynced
        #expect(earlier.contains { if case .peer = $0 { true } else { false } })

        let client = fleet.client(of: node)
        let asked = client.ask(
            .forgetNode(fleet[2].name, [fleet[2].id], isDryRun: false, timeoutMilliseconds: 5_000))
        let later = Array(node.unsynced.dropFirst(earlier.count))
        node.unsynced = earlier
        fleet.sync(node)
        fleet.settle()
        #expect(client.response(asked) == nil, "after a crash the node would be known again")
        node.unsynced = later + node.unsynced
        fleet.sync(node)
        fleet.settle()
        #expect(client.response(asked) == .done)
    }

    @Test func `a request to forget a node times out with an unknown outcome while the disk stalls`() throws {
        let fleet = try KernelFleet(2)
        fleet.run(milliseconds: 500)
        fleet.kill(fleet[2])
        fleet.run(milliseconds: 50)
        fleet[1].hasPromptDisk = false
        let client = fleet.client(of: fleet[1])
        let asked = client.ask(.forgetNode(fleet[2].name, [fleet[2].id], isDryRun: false, timeoutMilliseconds: 500))
        fleet.run(milliseconds: 400)
        #expect(client.response(asked) == nil)
        fleet.run(milliseconds: 200)
        #expect(client.response(asked)?.failure?.code == .outcomeUnknown)
    }
}
