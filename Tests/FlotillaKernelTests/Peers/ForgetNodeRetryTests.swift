import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests an operator who repeats a `node forget` request while the first request waits for the disk.
@Suite struct ForgetNodeRetryTests {
    @Test func `repeated requests to forget a node all succeed only when the change is durable`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 500)
        let id = fleet[3].id
        fleet.kill(fleet[3])
        fleet.run(milliseconds: 3_000)
        fleet[1].hasPromptDisk = false
        let client = fleet.client(of: fleet[1])
        let request = ClientRequest.forgetNode(fleet[3].name, [id], isDryRun: false, timeoutMilliseconds: 5_000)
        let first = client.ask(request)
        fleet.run(milliseconds: 100)
        let second = client.ask(request)
        fleet.run(milliseconds: 100)
        #expect(client.response(first) == nil)
        #expect(client.response(second) == nil, "a crash now would undo it")
        fleet[1].hasPromptDisk = true
        fleet.sync(fleet[1])
        fleet.settle()
        #expect(client.response(first) == .done)
        #expect(client.response(second) == .done)
    }
}
