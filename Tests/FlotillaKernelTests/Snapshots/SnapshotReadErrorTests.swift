import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a member whose disk fails with `EIO` when the newest snapshot is read. The other members are intact.
@Suite(.serialized) struct SnapshotReadErrorTests {
    private let fleet: KernelFleet
    private let files: FleetFiles
    private let leader: Int
    private let hurt: Int

    init() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        files = try await FleetFiles(fleet)
        leader = try #require(fleet.leader(of: "c"))
        hurt = leader % 3 + 1
        #expect(await files.put("k", "old"))
        await files.run(milliseconds: 500)
    }

    private func refuse(_ name: String, of uid: ServerUID) {
        let path = SegmentFormat.directory(of: uid, in: "") + "/" + name
        files.disk(hurt).refuse { $0.hasSuffix(path) ? 5 : nil }
    }

    /// Makes the leader send a snapshot that the follower's disk cannot read back, and returns the follower.
    private func sendUnreadable() async throws -> HostedServer {
        for other in 1...3 where other != hurt { fleet.cut(fleet[hurt], fleet[other]) }
        #expect(await files.put("k", "new"))
        for other in 1...3 where other != hurt { await files.snapshot(on: other) }
        let server = try #require(fleet.server("c", on: hurt))
        refuse(try #require(fleet.server("c", on: leader)?.log.floor).name, of: server.uid)
        fleet.heal()
        #expect(await files.run { server.counters.failedReads > 0 })
        return server
    }

    @Test func `a member that cannot read a received snapshot stores entries and frees WAL files`() async throws {
        let server = try await sendUnreadable()
        for sequence in UInt64(1)...12 {
            for _ in 0..<20 { await files.put("l", String(repeating: "x", count: 5_000)) }
            let share = WALFileContents.Share(server: server.uid, last: server.core.durableIndex, bytes: 100_000)
            fleet[hurt].kernel.engine.logs.logFilesClosed([WALFileContents(sequence: sequence, shares: [share])])
            await files.run(milliseconds: 1_000)
        }
        #expect(server.core.lastIndex == fleet.server("c", on: leader)?.core.lastIndex)
        #expect(fleet[hurt].kernel.engine.logs.closedFileCount < 12)
        #expect(fleet[hurt].kernel.stopServer(of: try ClusterName("c")) == nil)
    }

    @Test func `a member continues when its disk can read the received snapshot again`() async throws {
        let server = try await sendUnreadable()
        #expect(await files.put("l", "more"))
        await files.run(milliseconds: 3_000)
        files.disk(hurt).refuse { _ in nil }
        #expect(await files.run { server.applied == fleet.server("c", on: leader)?.applied })
        #expect(await files.get("k", on: hurt) == "new")
        #expect(await files.get("l", on: hurt) == "more")
    }

    @Test func `a member that cannot read its own snapshot is replaced only after it is deleted`() async throws {
        for number in 1...3 { await files.snapshot(on: number) }
        let old = try #require(fleet.server("c", on: hurt))
        let name = try #require(old.log.floor).name
        fleet.kill(fleet[hurt])
        try await files.restart(hurt)
        refuse(name, of: old.uid)
        await files.run(milliseconds: 70_000)
        let kernel = fleet[hurt].kernel
        #expect(fleet.server("c", on: hurt)?.uid == old.uid, "the disks of other members may refuse too")
        #expect(
            await files.run { kernel.engine.serversWithoutReadableSnapshot(for: .seconds(60)).map(\.uid) == [old.uid] })

        try kernel.deleteServer(of: try ClusterName("c"))
        #expect(await files.run(atMost: 30_000) { fleet.server("c", on: hurt)?.applied ?? .zero > .zero })
        #expect(fleet.server("c", on: hurt)?.uid != old.uid)
        #expect(await files.get("k", on: hurt) == "old")
        #expect(kernel.engine.serversWithoutReadableSnapshot(for: .zero).isEmpty)
    }
}
