import FlotillaConsensus
import FlotillaWire
import Foundation
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a three-node cluster in which one node is down, and another node starts with a corrupted snapshot but an
/// intact Raft log.
@Suite struct CorruptedSnapshotTests {
    @Test func `a member with a corrupted snapshot keeps its vote while the cluster needs it`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let hurt = leader % 3 + 1
        let down = 6 - leader - hurt
        fleet.run(milliseconds: 1_000)
        fleet.kill(fleet[down])
        fleet.run(milliseconds: 1_000)

        let node = fleet[hurt]
        let server = try #require(fleet.server("c", on: hurt))
        server.restore.markMachineMissing(afterInstallation: false)
        node.kernel.engine.restoreMachine(of: server, from: Samples.snapshot(of: server.uid, 1), nil)
        fleet.settle()
        let job = try #require(node.jobs.last { if case .restore = $0.work { true } else { false } })
        let error = StorageError(.corrupt, "a block of it is damaged")
        node.kernel.engine.jobEnded(StorageOutcome(number: job.number, server: server.uid, result: .failure(error)))
        fleet.run(milliseconds: 5_000)
        #expect(fleet.leader(of: "c") == leader, "two of three have the whole log")
        #expect(try fleet.add(7, at: leader) == 7)

        try fleet.restart(fleet[down])
        #expect(fleet.run(atMost: 30_000) { fleet.server("c", on: hurt).map { $0.uid != server.uid } ?? false })
        #expect(try fleet.add(1, at: try #require(fleet.leader(of: "c"))) == 8)
    }

    @Test func `a member whose snapshot has a corrupted final block keeps its vote`() async throws {
        let fleet = try KernelFleet(3)
        let files = try await FleetFiles(fleet)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        #expect(await files.put("a", "1"))
        await files.run(milliseconds: 200)
        await files.snapshot(on: 2)
        let uid = try #require(fleet.server("c", on: 2)).uid
        let names = files.names(of: uid, on: 2).filter { $0.hasPrefix("snapshot") }
        let name = try #require(names.first)
        for number in 2...3 { fleet.kill(fleet[number]) }
        files.change(name, of: uid, on: 2) { $0[$0.count - 6] ^= 1 }
        try await files.restart(2)
        await files.run(milliseconds: 4_000)
        #expect(fleet.server("c", on: 2)?.failure != nil && fleet.server("c", on: 2)?.uid == uid)
        #expect(await files.put("b", "2"))

        try await files.restart(3)
        #expect(await files.run(atMost: 30_000) { fleet.isWhole(on: [1, 2, 3]) })
        #expect(await files.get("a", on: 2) == "1")
    }
}
