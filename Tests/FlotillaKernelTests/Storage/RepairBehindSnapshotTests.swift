import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a snapshot whose index is in the middle of a segment, as is usual, when an entry after that index is
/// corrupted.
@Suite(.serialized) struct RepairBehindSnapshotTests {
    @Test(arguments: [false, true]) func `a repaired segment has all entries that follow the snapshot`(
        isCorrupted: Bool
    ) async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let hurt = leader % 3 + 1
        #expect(await files.put("a", "first"))
        for number in 0..<3 { #expect(await files.put("k", "value \(number)")) }
        await files.run(milliseconds: 500)
        let server = try #require(fleet.server("c", on: hurt))
        // Apply more commands while the snapshot is being written, and flush all entries to one segment.
        files.duration = { if case .snapshot = $0.work { 1_000 } else { 0 } }
        let client = fleet.client(of: fleet[hurt])
        client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        await files.run(milliseconds: 100)
        for number in 0..<6 { #expect(await files.put("l", "more \(number)")) }
        await files.run(milliseconds: 200)
        fleet[hurt].kernel.engine.logs.flush(server, through: server.core.durableIndex)
        await files.run(milliseconds: 3_000)
        let floor = try #require(server.log.floor)
        let last = server.log.flushed
        #expect(last > floor.index)

        fleet.kill(fleet[hurt])
        if isCorrupted { files.flipBit(ofEntry: "more 3", of: server.uid, on: hurt) }
        files.forgetEntries(through: server.core.durableIndex, of: server.uid, on: hurt)
        try await files.restart(hurt)
        await files.run(milliseconds: 10_000)
        let again = try #require(fleet.server("c", on: hurt))
        #expect(again.failure == nil && again.applied == again.core.commitIndex)
        // Check that recovery finds all entries that follow the snapshot.
        fleet.kill(fleet[hurt])
        let segments = try await files.load(hurt).segments
        #expect(segments.gaps(behind: floor.index).isEmpty)
        #expect(segments.lastIndex(behind: floor.index) == last)
    }
}
