import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaKernel

/// Any node tells where a cluster is, or where a new one should be.
@Suite struct FindClusterTests {
    private let fleet: KernelFleet

    init() throws {
        fleet = try KernelFleet(4)
        fleet.run(milliseconds: 200)
    }

    private func find(_ name: String = "c", size: UInt8 = 3, at number: Int) throws -> ClusterSearch {
        try #require(fleet.ask(.fleet(.findCluster(try ClusterName(name), size: size)), at: number)?.search)
    }

    @Test func `a node without a member answers at the first holder`() throws {
        let started = try fleet.start("c", on: [1])
        fleet.delay = { [fleet] from, _ in from === fleet[2] ? nil : .zero }
        let search = fleet.send(.fleet(.findCluster(try ClusterName("c"), size: 3)), to: 4).response?.search
        #expect(search?.holder?.cluster == started.cluster && search?.holder?.state == .leading)
        #expect(search?.proposal == [])
    }

    @Test func `all nodes propose the same nodes`() throws {
        let search = try find(at: 1)
        #expect(search.holder == nil && search.proposal.count == 3 && search.upCount == 3 && search.obstacle == "")
        for number in 2...4 { #expect(try find(at: number) == search) }
    }

    @Test func `a node that is down is proposed last, and a leaving one not at all`() throws {
        fleet.mark(3, .leaving, at: 1)
        fleet.kill(fleet[2])
        let search = try find(size: 4, at: 1)
        #expect(search.proposal.count == 3 && search.proposal.last == fleet[2].name && search.upCount == 2)
        #expect(!search.proposal.contains(fleet[3].name) && search.obstacle == "")
        #expect(try find(size: 1, at: 1).obstacle.contains("unreachable: n2"))
    }

    @Test func `a proposal is spread over the zones of the roster`() throws {
        for number in 1...4 { try fleet.restart(number) { $0.zone = number == 4 ? "west" : "east" } }
        fleet.run(milliseconds: 200)
        for name in 1...10 { #expect(try find("c\(name)", size: 2, at: 1).proposal.contains(fleet[4].name)) }
    }

    @Test func `a search says whether nodes of an earlier release are up`() throws {
        #expect(try !find(at: 1).hasOlderNodes)
        fleet.olderNodes = [fleet[4].name]
        try fleet.restart(4)
        fleet.run(milliseconds: 200)
        #expect(try find(at: 1).hasOlderNodes)
    }

    @Test func `only so many searches wait for a node that does not answer`() throws {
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
