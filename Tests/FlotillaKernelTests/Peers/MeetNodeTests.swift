import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests `meetNode`, with which a client makes a running node connect to another node.
@Suite struct MeetNodeTests {
    @Test func `two nodes that a client has introduced can host members of the same cluster`() throws {
        let fleet = try KernelFleet(2, knowsAll: false)
        fleet.run(milliseconds: 200)
        #expect(fleet[1].kernel.peers.isEmpty)
        try fleet.start("c", on: [1])
        let client = fleet.client(of: fleet[1])
        let meeting = client.ask(.meetNode(fleet[2].name, fleet[2].address, timeoutMilliseconds: 1_000))
        #expect(fleet.run(atMost: 500) { client.response(meeting) == .done })
        let server = try #require(fleet.server("c", on: 1))
        let added = client.ask(
            .changeMembers(
                server.uid, .add(on: fleet[2].name, .promotable(target: .zero)), waits: true, timeoutMilliseconds: 1_000
            ))
        #expect(fleet.run { fleet.server("c", on: 2)?.core.configuration.voters.count == 2 })
        guard case .memberChanged = client.response(added) else {
            Issue.record("not added: \(String(describing: client.response(added)))")
            return
        }
        // Node 2 must reconnect to node 1 after a restart, although node 1 is not in its settings.
        fleet.kill(fleet[2])
        try fleet.restart(fleet[2])
        #expect(fleet.run { fleet[2].kernel.peers.contains { $0.isUp } })
    }

    @Test func `a meetNode request that is rejected as busy does not add a peer`() throws {
        let fleet = try KernelFleet(1, knowsAll: false)
        let client = fleet.client(of: fleet[1])
        var last: UInt64 = 0
        for number in 1...257 {
            let address = NodeAddress(host: "host", port: UInt16(1_000 + number))
            last = client.ask(.meetNode(try NodeName("x\(number)"), address, timeoutMilliseconds: 500))
        }
        guard case .error(let error)? = client.response(last) else {
            Issue.record("there is no limit")
            return
        }
        #expect(error.code == .busy)
        #expect(fleet[1].kernel.peers.count == 256)
        fleet.run(milliseconds: 600)
        #expect(fleet[1].kernel.peers.isEmpty)
    }

    @Test func `meetNode connects to a node that has its old name, a new address and an empty disk`() throws {
        let fleet = try KernelFleet(2, knowsAll: false)
        let client = fleet.client(of: fleet[1])
        func meet() -> ClientResponse? {
            let asked = client.ask(.meetNode(fleet[2].name, fleet[2].address, timeoutMilliseconds: 5_000))
            _ = fleet.run { client.response(asked) != nil }
            return client.response(asked)
        }
        #expect(meet() == .done)
        fleet.kill(fleet[2])
        fleet[2].address = NodeAddress(host: "elsewhere", port: 2)
        try fleet.wipe(fleet[2], as: NodeID(high: 9, low: 9))
        #expect(meet() == .done)
        #expect(fleet[1].kernel.peersByID[fleet[2].id]?.isUp == true)
    }

    @Test func `meetNode fails for an unreachable node, and removes the peer that it added`() throws {
        let fleet = try KernelFleet(2, knowsAll: false)
        let client = fleet.client(of: fleet[1])
        let nowhere = NodeAddress(host: "host", port: 99)
        let first = client.ask(.meetNode(try NodeName("n9"), nowhere, timeoutMilliseconds: 500))
        let wrong = client.ask(.meetNode(try NodeName("n7"), fleet[2].address, timeoutMilliseconds: 500))
        let own = client.ask(.meetNode(fleet[1].name, nowhere, timeoutMilliseconds: 500))
        guard case .error(let refused)? = client.response(own) else {
            Issue.record("a node has met itself")
            return
        }
        #expect(refused.code == .invalidArgument)
        #expect(fleet.run(atMost: 1_000) { client.response(first) != nil && client.response(wrong) != nil })
        for request in [first, wrong] {
            guard case .error(let error)? = client.response(request) else {
                Issue.record("an answer without a node")
                continue
            }
            #expect(error.code == .unreachable)
        }
        #expect(!fleet[1].kernel.peers.contains { $0.name.description == "n9" || $0.name.description == "n7" })
    }
}
