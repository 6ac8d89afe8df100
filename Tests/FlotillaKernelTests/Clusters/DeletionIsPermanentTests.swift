import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests that a deleted cluster never reappears, even after nodes have discarded their tombstones.
@Suite struct DeletionIsPermanentTests {
    private let cluster: ClusterName
    private let configuration: KernelConfiguration

    init() throws {
        cluster = try ClusterName("c")
        var configuration = KernelConfiguration()
        configuration.deletionMemory = .seconds(2)
        configuration.deletionsMin = 0
        self.configuration = configuration
    }

    /// Node 3 is down when its cluster is deleted. An operator removes the node with `node forget`, but the node
    /// returns anyway.
    @Test func `a member that returns after all tombstones are discarded gets no leader`() async throws {
        let fleet = try KernelFleet(3, configuration: configuration)
        let files = try await FleetFiles(fleet)
        fleet.run(milliseconds: 50)
        try fleet.start("c", on: [1, 2, 3])
        let first = try #require(fleet.leader(of: "c"))
        #expect(try fleet.add(1, at: first) == 1)
        await files.run(milliseconds: 100)
        fleet.kill(fleet[3])
        #expect(fleet.run { fleet.leader(of: "c") != nil })
        fleet.run(milliseconds: 2_000)
        let leader = try #require(fleet.leader(of: "c"))
        #expect(try fleet.add(10, at: leader) == 11)
        _ = try fleet[leader].kernel.deleteCluster(named: cluster).get()
        await files.run(milliseconds: 3_000)
        for number in 1...2 {
            let client = fleet.client(of: fleet[number])
            let request = ClientRequest.forgetNode(
                fleet[3].name, [fleet[3].id], isDryRun: false, timeoutMilliseconds: 5_000)
            let asked = client.ask(request)
            #expect(await files.run { client.response(asked) != nil })
            #expect(client.response(asked) == .done)
        }
        #expect(await files.run { (1...2).allSatisfy { fleet[$0].kernel.deletions.endCount == 0 } })
        try fleet.restart(fleet[3])
        await files.run(milliseconds: 20_000)
        #expect((1...2).allSatisfy { fleet.server("c", on: $0) == nil }, "nobody has asked for it")
        #expect(fleet.leader(of: "c") == nil, "it leads with 1, and 11 was acknowledged")
    }

    /// One member is replaced by a member on node 4 while another member is down, and then the cluster is deleted. No
    /// node is removed with `node forget`.
    @Test func `a returning member of a deleted cluster cannot recreate a previously deleted member`() throws {
        let fleet = try KernelFleet(4)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let (moved, late) = (leader % 3 + 1, (leader + 1) % 3 + 1)
        fleet.run(milliseconds: 100)
        fleet.kill(fleet[late])
        fleet.run(milliseconds: 2_000)
        _ = try fleet[leader].kernel.addMember(to: cluster, on: fleet[4].name, role: .voter).get()
        #expect(fleet.run { fleet.server("c", on: leader)?.core.committedConfiguration.voters.count == 4 })
        let id = ServerID(cluster: cluster, node: fleet[moved].name)
        _ = try fleet[leader].kernel.removeMember(id, from: cluster).get()
        fleet.run(milliseconds: 500)
        try fleet[moved].kernel.deleteServer(of: cluster)
        fleet.run(milliseconds: 500)
        _ = try fleet[leader].kernel.deleteCluster(named: cluster).get()
        fleet.run(milliseconds: 5_000)
        #expect(fleet.server("c", on: leader) == nil && fleet.server("c", on: 4) == nil)
        fleet.kill(fleet[leader])
        fleet.kill(fleet[4])
        try fleet.restart(fleet[late])
        fleet.run(milliseconds: 20_000)
        #expect(fleet.server("c", on: moved) == nil, "its member was deleted there")
        #expect(fleet.leader(of: "c") == nil)
    }

    /// The test chooses the cluster ID, as clients do when they start members individually.
    @Test func `a cluster that reuses a deleted cluster's ID is rejected or survives a restart`() async throws {
        let fleet = try KernelFleet(3, configuration: configuration)
        let files = try await FleetFiles(fleet)
        fleet.run(milliseconds: 50)
        let id = ClusterID(high: 3, low: 4)
        let client = fleet.client(of: fleet[1])
        let nodes = ["n1", "n2", "n3"]
        guard case .clusterStarted? = try client.start("c", machine: "counter", on: nodes, id: id) else {
            Issue.record("not started")
            return
        }
        let leader = try #require(fleet.leader(of: "c"))
        _ = try fleet[leader].kernel.deleteCluster(named: cluster).get()
        await files.run(milliseconds: 100)
        #expect(await files.run(atMost: 60_000) { (1...3).allSatisfy { fleet[$0].kernel.deletions.count == 0 } })
        guard case .clusterStarted? = try client.start("c", machine: "counter", on: nodes, id: id) else { return }
        let next = try #require(fleet.leader(of: "c"))
        #expect(try fleet.add(7, at: next) == 7)
        await files.run(milliseconds: 1_000)
        for node in fleet.nodes { fleet.kill(node) }
        for number in 1...3 { try await files.restart(number) }
        #expect(await files.run { fleet.leader(of: "c") != nil })
        let last = try #require(fleet.leader(of: "c"), "all of it is gone")
        #expect(try fleet.add(1, at: last) == 8)
    }
}
