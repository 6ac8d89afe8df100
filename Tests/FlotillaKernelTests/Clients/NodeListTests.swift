import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests the information about nodes that a node gives to clients.
@Suite struct NodeListTests {
    @Test func `a node lists itself and the other nodes with their addresses`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 50)
        let client = fleet.client(of: fleet[2])
        guard case .nodes(let page)? = client.response(client.ask(.listNodes(after: nil))) else {
            Issue.record("no list of nodes")
            return
        }
        #expect(page.nodes.map(\.name) == (1...3).map { fleet[$0].name } && !page.more)
        #expect(page.nodes.map(\.address) == (1...3).map { fleet[$0].address })
        guard case .nodes(let rest)? = client.response(client.ask(.listNodes(after: fleet[2].name))) else {
            Issue.record("no second page")
            return
        }
        #expect(rest.nodes.map(\.name) == [fleet[3].name])
    }

    @Test(arguments: [NodeID(high: 0, low: 1), NodeID(high: .max, low: 1)])
    func `a wiped node that then goes down is listed with its newest address`(new: NodeID) throws {
        let fleet = try KernelFleet(2)
        fleet.run(milliseconds: 50)
        fleet.kill(fleet[2])
        fleet[2].address = NodeAddress(host: "elsewhere", port: 2)
        try fleet.wipe(fleet[2], as: new)
        fleet.run(milliseconds: 1_000)
        // Restart node 1, which then recovers both IDs of node 2 in no particular order.
        fleet.kill(fleet[1])
        try fleet.restart(fleet[1])
        fleet.run(milliseconds: 1_000)
        #expect(fleet[1].kernel.peersByID[new]?.isUp == true)
        fleet.kill(fleet[2])
        fleet.run(milliseconds: 50)
        let client = fleet.client(of: fleet[1])
        guard case .nodes(let page)? = client.response(client.ask(.listNodes(after: nil))) else {
            Issue.record("no list of nodes")
            return
        }
        #expect(page.nodes.map(\.address) == (1...2).map { fleet[$0].address })
    }

    @Test func `the leader's member list shows which members are down`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 50)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let server = try #require(fleet.server("c", on: leader))
        let client = fleet.client(of: fleet[leader])
        func isUp() -> [Bool] {
            guard case .memberList(let list)? = client.response(client.ask(.members(server.uid))) else { return [] }
            return list.isUp
        }
        #expect(isUp() == [true, true, true])
        let gone = leader % 3 + 1
        fleet.kill(fleet[gone])
        #expect(fleet.run { isUp() == (1...3).map { $0 != gone } })
    }
}
