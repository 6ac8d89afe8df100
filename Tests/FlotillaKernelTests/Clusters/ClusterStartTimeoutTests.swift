import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a cluster start that times out after a majority of the members has started, but before a leader is elected.
@Suite struct ClusterStartTimeoutTests {
    private func startTooLate() throws -> (KernelFleet, TestClient) {
        var configuration = KernelConfiguration()
        configuration.startGrace = .seconds(30)
        let fleet = try KernelFleet(3, configuration: configuration)
        fleet.run(milliseconds: 50)
        // Stall the disk of node 3, so that the node is up but never replies and the coordinator waits until the
        // request times out.
        fleet[3].hasPromptDisk = false
        let client = fleet.client(of: fleet[1])
        guard case .error(let error)? = try client.start("c", machine: "counter", on: ["n1", "n2", "n3"]) else {
            Issue.record("the start was told")
            return (fleet, client)
        }
        #expect(error.code == .timeout)
        fleet.kill(fleet[3])
        return (fleet, client)
    }

    @Test func `the cluster elects a leader within a second after the timeout`() throws {
        let (fleet, _) = try startTooLate()
        #expect(fleet.run(atMost: 1_000) { fleet.leader(of: "c") != nil })
    }

    @Test func `a retry of the timed-out start succeeds, but a different start of that name fails`() throws {
        let (fleet, client) = try startTooLate()
        #expect(fleet.run { fleet.leader(of: "c") != nil })
        let id = try #require(fleet.server("c", on: 1)).creation.clusterID
        func code(_ machine: String, _ nodes: [String]) throws -> FlotillaError.Code? {
            if case .error(let error)? = try client.start("c", machine: machine, on: nodes) { error.code } else { nil }
        }
        #expect(try code("kv", ["n1", "n2", "n3"]) == .clusterExists)
        #expect(try code("counter", ["n1", "n2"]) == .clusterExists)
        guard case .clusterStarted(let started)? = try client.start("c", machine: "counter", on: ["n1", "n2", "n3"])
        else {
            Issue.record("the second start fails")
            return
        }
        #expect(started.cluster == id)
        #expect(try code("counter", ["n1", "n2", "n3"]) == .clusterExists)
    }

    private func again(_ number: UInt64) throws -> ClientRequest {
        .startCluster(
            ClientRequest.StartCluster(
                cluster: ClusterID(high: 99, low: number), name: try ClusterName("c"), machine: "counter",
                machineConfiguration: ByteBuffer(), nodes: try ["n1", "n2", "n3"].map { try NodeName($0) },
                timeoutMilliseconds: 20_000))
    }

    @Test func `all clients that retry the start concurrently get a response`() throws {
        let (fleet, first) = try startTooLate()
        // Partition the two running members, so that the cluster has no leader.
        fleet.cut(fleet[1], fleet[2])
        fleet.run(milliseconds: 5_000)
        #expect(fleet.server("c", on: 1)?.core.leader == nil)
        let second = fleet.client(of: fleet[1])
        let one = first.ask(try again(1))
        let two = second.ask(try again(2))
        fleet.run(milliseconds: 500)
        fleet.heal(fleet[1], fleet[2])
        #expect(fleet.run { fleet.leader(of: "c") != nil })
        fleet.run(milliseconds: 30_000)
        #expect(second.response(two) != nil)
        #expect(first.response(one) != nil, "the first is never answered, not even with an error")
    }

    /// A client uses the cluster despite the timeout. Much later, another request tries to create a cluster with the
    /// same name.
    @Test func `a cluster that is in use is not reported as newly started`() throws {
        let (fleet, client) = try startTooLate()
        #expect(fleet.run { fleet.leader(of: "c") != nil })
        let leader = try #require(fleet.leader(of: "c"))
        let user = fleet.client(of: fleet[leader])
        let added = user.add(7, to: try #require(fleet.server("c", on: leader)).uid)[0]
        #expect(fleet.run { user.number(added) == 7 })
        fleet.run(milliseconds: 60_000)
        guard case .error(let error)? = try client.start("c", machine: "counter", on: ["n1", "n2", "n3"]) else {
            Issue.record("a cluster that holds 7 is said to have been started just now")
            return
        }
        #expect(error.code == .clusterExists)
    }
}
