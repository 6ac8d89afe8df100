import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests how long nodes keep the tombstones of deleted clusters. Three of the four nodes host a member of the cluster.
@Suite struct DeletionRecordTests {
    private let fleet: KernelFleet
    private let files: FleetFiles

    init() async throws {
        var configuration = KernelConfiguration()
        configuration.deletionMemory = .seconds(2)
        configuration.deletionsMin = 0
        fleet = try KernelFleet(4, configuration: configuration)
        files = try await FleetFiles(fleet)
        fleet.run(milliseconds: 50)
        try fleet.start("c", on: [1, 2, 3])
    }

    private func delete(_ name: String = "c") async throws {
        let leader = try #require(fleet.leader(of: name))
        _ = try fleet[leader].kernel.deleteCluster(named: try ClusterName(name)).get()
        await files.run(milliseconds: 100)
    }

    private func records(_ number: Int) -> Int { fleet[number].kernel.deletions.count }

    @Test func `a tombstone is discarded once every node has acknowledged the deletion`() async throws {
        try await delete()
        #expect(records(1) == 1 && records(4) == 0)
        #expect(await files.run { (1...4).allSatisfy { records($0) == 0 } })
        #expect(fleet[1].settledDeletions.count == 1, "the write-ahead log drops it")
    }

    @Test func `a tombstone is kept while a node is down, even across restarts`() async throws {
        fleet.kill(fleet[4])
        try await delete()
        fleet.kill(fleet[1])
        try await files.restart(1)
        await files.run(milliseconds: 12_000)
        #expect((1...3).allSatisfy { records($0) == 1 })
        try fleet.restart(fleet[4])
        #expect(await files.run { (1...3).allSatisfy { records($0) == 0 } })
    }

    @Test func `a node keeps at least deletionsMin tombstones even after they are acknowledged`() async throws {
        fleet.configuration.deletionsMin = 1
        fleet.kill(fleet[1])
        try await files.restart(1)
        #expect(fleet.run { fleet.leader(of: "c") != nil })
        try await delete()
        try fleet.start("d", on: [1, 2, 3])
        try await delete("d")
        #expect(await files.run { records(2) == 0 && records(1) == 1 })
        await files.run(milliseconds: 3_000)
        #expect(records(1) == 1)
    }

    @Test(arguments: [false, true])
    func `a removed member is deleted with its cluster, and the name is free`(isAway: Bool) async throws {
        let leader = try #require(fleet.leader(of: "c"))
        let removed = leader % 3 + 1
        if isAway {
            fleet.kill(fleet[removed])
            fleet.run(milliseconds: 2_000)
        }
        let id = ServerID(cluster: try ClusterName("c"), node: fleet[removed].name)
        _ = try fleet[leader].kernel.removeMember(id, from: try ClusterName("c")).get()
        await files.run(milliseconds: 200)
        try await delete()
        if isAway { try fleet.restart(fleet[removed]) }
        #expect(await files.run { fleet.server("c", on: removed) == nil })
        let started = try fleet.start("c", on: [1, 2, 3])
        #expect(started.notStarted.isEmpty)
    }

    @Test func `a stopped member is deleted with its cluster`() async throws {
        let stopped = try #require(fleet.leader(of: "c")) % 3 + 1
        #expect(fleet[stopped].kernel.stopServer(of: try ClusterName("c")) == nil)
        await files.run(milliseconds: 100)
        try await delete()
        #expect(await files.run { fleet[stopped].kernel.servers.stopped.isEmpty })
        #expect(fleet[stopped].kernel.startServer(of: try ClusterName("c"))?.code == .unknownServer)
    }

    @Test func `above the limit, the oldest tombstones are discarded and a warning is logged`() async throws {
        fleet.configuration.deletionsMax = 4
        fleet.kill(fleet[1])
        try await files.restart(1)
        fleet.kill(fleet[4])
        await files.run(milliseconds: 3_000)
        for number in 1...6 {
            try fleet.start("d\(number)", on: [1])
            try await delete("d\(number)")
        }
        await files.run(milliseconds: 2_000)
        #expect(records(1) == 4 && fleet[1].kernel.deletions.droppedAt > 0)
        #expect(
            fleet[1].events.contains { event in
                if case .manyDeletions(_, limit: 4, unheardBy: let nodes) = event {
                    nodes == [fleet[4].name]
                } else {
                    false
                }
            })
    }
}
