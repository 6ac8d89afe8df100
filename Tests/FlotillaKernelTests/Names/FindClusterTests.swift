import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests `findCluster`, with which any node locates an existing cluster or proposes nodes for a new cluster.
@Suite struct FindClusterTests {
    private let fleet: KernelFleet

    init() throws {
        fleet = try KernelFleet(4)
        fleet.run(milliseconds: 200)
    }

    private func find(_ name: String = "c", size: UInt8 = 3, at number: Int) throws -> ClusterSearch {
        try #require(fleet.ask(.fleet(.findCluster(try ClusterName(name), size: size)), at: number)?.search)
    }

    @Test func `a search returns as soon as any node reports a member of the cluster`() throws {
        let started = try fleet.start("c", on: [1])
        fleet.delay = { [fleet] from, _ in from === fleet[2] ? nil : .zero }
        let search = fleet.send(.fleet(.findCluster(try ClusterName("c"), size: 3)), to: 4).response?.search
        #expect(search?.holder?.cluster == started.cluster && search?.holder?.state == .leading)
        #expect(search?.proposal == [])
    }

    @Test func `all nodes propose the same nodes for a new cluster`() throws {
        let search = try find(at: 1)
        #expect(search.holder == nil && search.proposal.count == 3 && search.upCount == 3 && search.obstacle == "")
        for number in 2...4 { #expect(try find(at: number) == search) }
    }

    @Test func `a node that is down is proposed last, and a node that is leaving is never proposed`() throws {
        fleet.mark(3, .leaving, at: 1)
        fleet.kill(fleet[2])
        let search = try find(size: 4, at: 1)
        #expect(search.proposal.count == 3 && search.proposal.last == fleet[2].name && search.upCount == 2)
        #expect(!search.proposal.contains(fleet[3].name) && search.obstacle == "")
        #expect(try find(size: 1, at: 1).obstacle.contains("unreachable: n2"))
    }

    @Test func `the nodes proposed for a new cluster are spread across zones`() throws {
        for number in 1...4 { try fleet.restart(number) { $0.zone = number == 4 ? "west" : "east" } }
        fleet.run(milliseconds: 200)
        for name in 1...10 { #expect(try find("c\(name)", size: 2, at: 1).proposal.contains(fleet[4].name)) }
    }

    @Test func `the number of cluster searches that wait for an unresponsive node is limited`() throws {
        fleet.delay = { [fleet] from, _ in from === fleet[2] ? nil : .zero }
        let (client, request) = (fleet.client(of: fleet[1]), FleetRequest.findCluster(try ClusterName("c"), size: 0))
        let count = NameInquiries.searchesMax + 1
        client.send { buffer in
            for number in 1...count {
                buffer.writeFrame(request.frameType, correlation: UInt64(number)) { request.encodeBody(into: &$0) }
            }
        }
        fleet.settle()
        #expect(client.responses.values.map(\.failure?.code) == [.busy])
        #expect(fleet.run { client.responses.count == count })
        #expect(try find(at: 1).holder == nil)
    }
}
