import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Deletion of whole clusters.
@Suite struct ClusterDeletionTests {
    private func fleet(_ count: Int = 3, members: Int = 3) throws -> (KernelFleet, leader: Int) {
        let fleet = try KernelFleet(count)
        try fleet.start("c", on: Array(1...members))
        return (fleet, try #require(fleet.leader(of: "c")))
    }

    private func isGone(_ fleet: KernelFleet, on numbers: [Int] = [1, 2, 3]) -> Bool {
        numbers.allSatisfy { fleet.server("c", on: $0) == nil }
    }

    /// Asks the member on node `leader` to delete the cluster. Returns the client and the request's correlation ID.
    private func delete(_ fleet: KernelFleet, _ leader: Int, timeout: UInt32 = 5_000) throws -> (TestClient, UInt64) {
        let client = fleet.client(of: fleet[leader])
        let uid = try #require(fleet.server("c", on: leader)).uid
        return (client, client.ask(.deleteCluster(uid, timeoutMilliseconds: timeout)))
    }

    private func code(_ response: ClientResponse?) -> FlotillaError.Code? {
        if case .error(let error)? = response { error.code } else { nil }
    }

    private func tombstones(_ node: KernelFleet.Node) -> [(index: LogIndex, term: Term)] {
        node.log.compactMap { if case .serverDeleted(_, _, let index, let term) = $0 { (index, term) } else { nil } }
    }

    @Test func `all members are deleted immediately, and each node keeps a tombstone`() throws {
        let (fleet, leader) = try fleet()
        let server = try #require(fleet.server("c", on: leader))
        let client = fleet.client(of: fleet[leader])
        let last = client.add(1, 2, 3, to: server.uid)[2]
        let number = client.ask(.deleteCluster(server.uid, timeoutMilliseconds: 5_000))
        #expect(client.response(number) == .done, "it takes no timer")
        #expect(client.number(last) == 6)
        #expect(isGone(fleet))
        for node in fleet.nodes {
            #expect(tombstones(node).map(\.index) == [server.core.lastIndex])
            #expect(tombstones(node).map(\.term) == [server.core.term])
            #expect(node.jobs.contains { if case .removeServer = $0.work { true } else { false } })
            #expect(node.kernel.engine.entryMemory.bytes == 0)
        }
        let after = client.add(4, to: server.uid)[0]
        #expect(client.rejection(after)?.code == .unknownServer)
    }

    @Test func `a deleted cluster's name can be reused immediately, but its ID cannot`() throws {
        let (fleet, leader) = try fleet()
        let old = try #require(fleet.server("c", on: leader)).creation.clusterID
        let (client, number) = try delete(fleet, leader)
        let response = try client.start("c", machine: "counter", on: ["n1", "n2", "n3"])
        #expect(client.response(number) == .done)
        guard case .clusterStarted(let started)? = response else {
            Issue.record("not started: \(String(describing: response))")
            return
        }
        #expect(started.cluster != old && started.notStarted.isEmpty)
        #expect(code(try client.start("d", machine: "counter", on: ["n1", "n2", "n3"], id: old)) == .deleted)
        for node in fleet.nodes {
            fleet.kill(node)
            try fleet.restart(node)
        }
        fleet.run(milliseconds: 5_000)
        #expect((1...3).allSatisfy { fleet.server("c", on: $0)?.creation.clusterID == started.cluster })
        let other = fleet.client(of: fleet[1])
        #expect(code(try other.start("d", machine: "counter", on: ["n1", "n2", "n3"], id: old)) == .deleted)
    }

    @Test func `during a deletion, commands and member changes are rejected, and a second deletion waits`()
        throws
    {
        let (fleet, leader) = try fleet(4)
        let server = try #require(fleet.server("c", on: leader))
        for node in fleet.nodes { node.hasPromptDisk = false }
        let client = fleet.client(of: fleet[leader])
        let before = client.add(5, to: server.uid)[0]
        let first = client.ask(.deleteCluster(server.uid, timeoutMilliseconds: 5_000))
        let second = client.ask(.deleteCluster(server.uid, timeoutMilliseconds: 5_000))
        let after = client.add(7, to: server.uid)[0]
        #expect(client.rejection(after)?.code == .deleted)
        let added = fleet[leader].kernel.addMember(to: try ClusterName("c"), on: fleet[4].name, role: .nonVoter)
        if case .failure(let error) = added {
            #expect(error.code == .deleted)
        } else {
            Issue.record("a member is added")
        }
        #expect(client.response(first) == nil)
        for node in fleet.nodes {
            node.hasPromptDisk = true
            fleet.sync(node)
        }
        fleet.settle()
        #expect(client.number(before) == 5)
        #expect(client.response(first) == .done && client.response(second) == .done)
        #expect(isGone(fleet))
    }

    @Test func `a follower refuses to delete the cluster and names the leader`() throws {
        let (fleet, leader) = try fleet()
        let (client, number) = try delete(fleet, leader % 3 + 1)
        guard case .error(let error)? = client.response(number) else {
            Issue.record("not refused")
            return
        }
        #expect(error.code == .notLeader && error.leader?.node == fleet[leader].name)
        #expect(!isGone(fleet, on: [1]))
    }

    @Test(arguments: [false, true])
    func `a member that was down is deleted when it returns, even if the other nodes were restarted`(
        _ restarts: Bool
    ) throws {
        let (fleet, leader) = try fleet()
        let absent = leader % 3 + 1
        fleet.kill(fleet[absent])
        fleet.run(milliseconds: 2_000)
        let (client, number) = try delete(fleet, leader)
        #expect(client.response(number) == .done)
        let others = [1, 2, 3].filter { $0 != absent }
        #expect(isGone(fleet, on: others))
        if restarts {
            for number in others {
                fleet.kill(fleet[number])
                try fleet.restart(fleet[number])
            }
        }
        try fleet.restart(fleet[absent])
        #expect(fleet.server("c", on: absent) != nil)
        #expect(fleet.run(atMost: 2_000) { isGone(fleet) })
        #expect(tombstones(fleet[absent]).count == 1 && tombstones(fleet[absent])[0].index > .zero)
    }

    @Test func `any one node can tell a returning member that its cluster was deleted`() throws {
        let (fleet, leader) = try fleet()
        let absent = leader % 3 + 1
        fleet.kill(fleet[absent])
        fleet.run(milliseconds: 2_000)
        _ = try delete(fleet, leader)
        fleet.kill(fleet[leader])
        try fleet.restart(fleet[absent])
        #expect(fleet.run(atMost: 2_000) { isGone(fleet, on: [1, 2, 3].filter { $0 != leader }) })
    }

    @Test func `a leader in a minority cannot delete the cluster, which keeps running`() throws {
        let (fleet, leader) = try fleet()
        let others = [1, 2, 3].filter { $0 != leader }
        for number in others { fleet.cut(fleet[leader], fleet[number]) }
        let (client, number) = try delete(fleet, leader, timeout: 200)
        fleet.run(milliseconds: 400)
        #expect(code(client.response(number)) == .timeout, "it may still be committed")
        #expect(
            fleet.run {
                others.contains(fleet.leader(of: "c") ?? leader) || fleet.server("c", on: leader)?.core.role != .leader
            })
        #expect(fleet.run { others.contains { fleet.server("c", on: $0)?.core.role == .leader } })
        fleet.heal()
        #expect(fleet.run { fleet.server("c", on: leader)?.core.endIndex == nil })
        let now = try #require(others.first { fleet.server("c", on: $0)?.core.role == .leader })
        let other = fleet.client(of: fleet[now])
        #expect(other.number(other.add(9, to: try #require(fleet.server("c", on: now)).uid)[0]) == 9)
        #expect(fleet.nodes.allSatisfy { tombstones($0).isEmpty })
    }

    @Test func `a client gets an unknown outcome if the deletion is overwritten`() throws {
        let (fleet, leader) = try fleet()
        let others = [1, 2, 3].filter { $0 != leader }
        for number in others { fleet.cut(fleet[leader], fleet[number]) }
        let (client, number) = try delete(fleet, leader, timeout: 60_000)
        #expect(fleet.run { others.contains { fleet.server("c", on: $0)?.core.role == .leader } })
        fleet.heal()
        #expect(fleet.run { client.response(number) != nil })
        #expect(code(client.response(number)) == .outcomeUnknown)
        #expect(!isGone(fleet))
    }

    @Test func `the followers finish the deletion if the leader crashes after the commit`() throws {
        let (fleet, leader) = try fleet()
        let others = [1, 2, 3].filter { $0 != leader }
        for number in others { fleet[number].hasPromptDisk = false }
        _ = try delete(fleet, leader)
        #expect(others.allSatisfy { fleet.server("c", on: $0)?.core.endIndex != nil })
        for number in others { fleet.sync(fleet[number]) }
        fleet.kill(fleet[leader])
        for number in others { fleet[number].hasPromptDisk = true }
        #expect(fleet.run(atMost: 5_000) { isGone(fleet, on: others) })
        try fleet.restart(fleet[leader])
        #expect(fleet.run(atMost: 2_000) { isGone(fleet) })
    }

    @Test func `the leader waits only a limited time for a slow member to be deleted`() throws {
        let (fleet, leader) = try fleet()
        let slow = leader % 3 + 1
        fleet[slow].hasPromptDisk = false
        let (client, number) = try delete(fleet, leader)
        #expect(client.response(number) == nil)
        #expect(
            fleet.server("c", on: slow)?.core.committedEnd != nil,
            "it knows of the commit, and the entry is not on its disk")
        #expect(fleet.run(atMost: 3_000) { client.response(number) != nil })
        #expect(client.response(number) == .done)
        fleet[slow].hasPromptDisk = true
        fleet.sync(fleet[slow])
        #expect(fleet.run(atMost: 2_000) { isGone(fleet) })
    }

    @Test func `a single-member cluster can be deleted even if its state machine has failed`() throws {
        let fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        let server = try #require(fleet.server("c", on: 1))
        fleet[1].kernel.engine.halt(server, .init(index: server.applied.next, message: "it has failed"))
        let (client, number) = try delete(fleet, 1)
        #expect(client.response(number) == .done && isGone(fleet, on: [1]))
    }

    @Test func `an uncommitted endOfLife entry is recovered after a restart`() throws {
        let (fleet, leader) = try fleet()
        let others = [1, 2, 3].filter { $0 != leader }
        for number in others { fleet.cut(fleet[leader], fleet[number]) }
        _ = try delete(fleet, leader)
        let end = try #require(fleet.server("c", on: leader)?.core.endIndex)
        let server = try #require(fleet.server("c", on: leader))
        try #require(server.core.durableIndex == end)
        fleet[leader].kernel.engine.logs.flush(server, through: end)
        fleet.settle()
        let flushes = fleet[leader].jobs.compactMap { if case .flush(let order) = $0.work { order } else { nil } }
        #expect(flushes.map(\.regions.last?.last) == [end.previous])
        fleet.kill(fleet[leader])
        try fleet.restart(fleet[leader])
        #expect(fleet.server("c", on: leader)?.core.endIndex == end)
    }

    @Test func `a member trusts a report of its cluster's deletion only from another member's node`() throws {
        let (fleet, leader) = try fleet(4)
        let server = try #require(fleet.server("c", on: leader))
        let kernel = fleet[leader].kernel
        let member = try #require(kernel.peers.first { $0.name == fleet[leader % 3 + 1].name })
        let stranger = try #require(kernel.peers.first { $0.name == fleet[4].name })
        let end = PeerMessage.DeletedCluster(cluster: server.creation.clusterID, index: 9, term: 1)
        kernel.receiveClusterEnds([end], from: stranger)
        kernel.engine.memberIsMissing(server.uid, of: server.creation.clusterID, on: member)
        fleet.run(milliseconds: 1_000)
        #expect(fleet.server("c", on: leader) != nil)
        var known = end
        known.index = server.core.commitIndex
        kernel.receiveClusterEnds([known], from: member)
        #expect(fleet.server("c", on: leader) != nil, "another entry is committed at that index")
        kernel.receiveClusterEnds([end], from: member)
        #expect(fleet.server("c", on: leader) == nil)
    }

    @Test func `a stopped member is deleted only once if a message lists its cluster twice`() throws {
        let (fleet, leader) = try fleet(3)
        let creation = try #require(fleet.server("c", on: leader)).creation
        let kernel = fleet[leader].kernel
        let member = try #require(kernel.peers.first)
        #expect(kernel.stopServer(of: creation.clusterName) == nil)
        let end = PeerMessage.DeletedCluster(cluster: creation.clusterID, index: 9, term: 1)
        kernel.receiveClusterEnds([end, end], from: member)
        #expect(kernel.drainEvents().count { if case .serverDeleted = $0 { true } else { false } } == 1)
        #expect(kernel.engine.bytesInMemory == kernel.engine.recountedBytesInMemory)
    }

    @Test func `the tombstone of an abandoned start contains no deletion entry, even after a restart`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 50)
        fleet.kill(fleet[2])
        fleet.kill(fleet[3])
        let client = fleet.client(of: fleet[1])
        #expect(code(try client.start("c", machine: "counter", on: ["n1", "n2", "n3"])) == .clusterNotFormed)
        #expect(tombstones(fleet[1]).map(\.index) == [.zero])
        fleet.kill(fleet[1])
        try fleet.restart(fleet[1])
        let cluster = try #require(
            fleet[1].log.compactMap { if case .serverDeleted(_, let cluster, _, _) = $0 { cluster } else { nil } }.first
        )
        #expect(fleet[1].kernel.deletions.isGone(cluster) && fleet[1].kernel.deletions.end(of: cluster) == nil)
    }
}
