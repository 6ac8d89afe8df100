import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests reusing the name of a cluster right after its deletion, for example while a member with a slow disk is still
/// being deleted.
@Suite struct NameOfDeletedClusterTests {
    @Test func `a node that is still deleting the old cluster rejects the new cluster with busy`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 1_000)
        let leader = try #require(fleet.leader(of: "c"))
        let slow = leader % 3 + 1
        let old = try #require(fleet.server("c", on: slow)).creation.clusterID
        fleet[slow].hasPromptDisk = false
        let client = fleet.client(of: fleet[leader])
        let uid = try #require(fleet.server("c", on: leader)).uid
        let asked = client.ask(.deleteCluster(uid, timeoutMilliseconds: 5_000))
        #expect(fleet.run(atMost: 4_000) { client.response(asked) == .done })

        let nodes = fleet.nodes.map(\.name.description)
        let response = try fleet.client(of: fleet[slow]).start("c", machine: "counter", on: nodes)
        guard case .error(let error)? = response else {
            Issue.record("no error: \(String(describing: response))")
            return
        }
        #expect(error.code == .busy, "the cluster was deleted, and its name is free: \(error)")
        guard case .clusterStarted? = try client.start("c", machine: "counter", on: nodes) else {
            Issue.record("two of three nodes are well")
            return
        }
        fleet[slow].hasPromptDisk = true
        fleet.sync(fleet[slow])
        #expect(
            fleet.run {
                guard let new = fleet.server("c", on: slow) else { return false }
                return new.creation.clusterID != old && new.core.leader != nil
            })
    }

    @Test func `a start waits for nodes that are still deleting the old cluster`() throws {
        let fleet = try KernelFleet(5)
        try fleet.start("c", on: [1, 2, 3, 4, 5])
        fleet.run(milliseconds: 1_000)
        let leader = try #require(fleet.leader(of: "c"))
        let slow = Array(fleet.nodes.filter { $0 !== fleet[leader] }.prefix(2))
        for node in slow { node.hasPromptDisk = false }
        let client = fleet.client(of: fleet[leader])
        let uid = try #require(fleet.server("c", on: leader)).uid
        let asked = client.ask(.deleteCluster(uid, timeoutMilliseconds: 5_000))
        #expect(fleet.run(atMost: 4_000) { client.response(asked) == .done })

        let request = ClientRequest.StartCluster(
            cluster: ClusterID(high: 1, low: 1), name: try ClusterName("c"), machine: "counter",
            machineConfiguration: ByteBuffer(), nodes: [fleet[leader].name] + slow.map(\.name),
            timeoutMilliseconds: 5_000)
        let started = client.ask(.startCluster(request))
        fleet.run(milliseconds: 500)
        #expect(client.response(started) == nil)
        for node in slow {
            node.hasPromptDisk = true
            fleet.sync(node)
        }
        #expect(fleet.run(atMost: 3_000) { client.response(started) != nil })
        guard case .clusterStarted? = client.response(started) else {
            Issue.record("not started: \(String(describing: client.response(started)))")
            return
        }
    }

    @Test(arguments: [true, false])
    func `the name is immediately free on nodes with removed or stopped members`(isRemoved: Bool) throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        if isRemoved {
            #expect(try fleet.changeMembers(.remove(ServerID("c@n3")))?.changed != nil)
        } else {
            #expect(fleet.ask(.controlServer(try ClusterName("c"), .stop, timeoutMilliseconds: 1_000), at: 3) == .done)
        }
        fleet.run(milliseconds: 1_100)
        fleet.delay = { _, _ in .milliseconds(10) }
        let (uid, began) = (try fleet.servingLeader().server.uid, fleet.now)
        #expect(fleet.ask(.deleteCluster(uid, timeoutMilliseconds: 5_000), at: 1) == .done)
        #expect(try fleet[3].kernel.servers(named: ClusterName("c")) == [] && fleet.now - began < .seconds(1))
        #expect(try fleet.tryStart(id: 1, on: [3, 2, 1], .named)?.started?.notStarted == [])
    }
}
