import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a client's request to start a member that another member's node has just started, and whose creation record is
/// not durable yet.
@Suite struct ConcurrentServerCreationTests {
    @Test func `a member's start is acknowledged only after its creation record is durable`() throws {
        let fleet = try KernelFleet(2)
        fleet.run(milliseconds: 50)
        let request = ClientRequest.startServer(
            ClientRequest.StartServer(
                cluster: ClusterID(high: 5, low: 6), name: try ClusterName("c"), machine: "counter",
                machineConfiguration: ByteBuffer(),
                members: zip(fleet.nodes, [7, 8] as [UInt64]).map {
                    ClientRequest.StartServer.Member(node: $0.name, uid: ServerUID(high: 1, low: $1))
                }, timeoutMilliseconds: 1_000))
        let clients = fleet.nodes.map { fleet.client(of: $0) }
        fleet[2].hasPromptDisk = false
        #expect(clients[0].response(clients[0].ask(request)) == .done)
        clients[0].ask(.triggerElection(ServerUID(high: 1, low: 7)))
        #expect(fleet.run { fleet.server("c", on: 2) != nil }, "the first member starts the second")
        let asked = clients[1].ask(request)
        #expect(clients[1].response(asked) == nil, "it is acknowledged before its record is on disk")
        // If the start was acknowledged too early, show that a crash loses the acknowledged member.
        if clients[1].response(asked) == .done {
            fleet.cut(fleet[1], fleet[2])
            fleet.kill(fleet[2])
            try fleet.restart(fleet[2])
            #expect(fleet.server("c", on: 2) != nil, "the server that was said to be started is gone")
            return
        }
        fleet.sync(fleet[2])
        fleet.settle()
        #expect(clients[1].response(asked) == .done)
    }
}
