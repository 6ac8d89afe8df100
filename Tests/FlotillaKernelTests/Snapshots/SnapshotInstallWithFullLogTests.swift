import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import Synchronization
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a node whose disk is full for so long that its write-ahead log runs out of files. Meanwhile the other members
/// elect a new leader and compact their logs. The disk then has space again.
@Suite(.serialized) struct SnapshotInstallWithFullLogTests {
    @Test func `a snapshot transfer blocked by a full WAL yields to the flush that frees the WAL`() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        configuration.logFilesBehind = 1
        configuration.carryBytes = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let (full, next) = (leader % 3 + 1, (leader + 1) % 3 + 1)
        for number in 0..<5 { #expect(await files.put("k\(number)", "value")) }
        await files.run(milliseconds: 500)
        let node = fleet[full]
        let server = try #require(fleet.server("c", on: full))
        files.disk(full).isFull.withLock { $0 = true }
        for sequence in UInt64(1)...3 {
            let share = WALFileContents.Share(server: server.uid, last: server.core.durableIndex, bytes: 1_000)
            node.kernel.engine.logs.logFilesClosed([WALFileContents(sequence: sequence, shares: [share])])
        }
        await files.run(milliseconds: 500)
        // Simulate a write-ahead log that is blocked until one of its old files is released.
        node.hasPromptDisk = false
        node.status.waitingForFile = true
        node.status.limitReached = true
        node.kernel.walCompleted([], status: node.status)
        for other in [leader, next] { fleet.cut(node, fleet[other]) }
        fleet[leader].kernel.transferLeadership(
            of: try #require(fleet.server("c", on: leader)), to: try #require(fleet.server("c", on: next)).uid)
        #expect(await files.run { fleet.server("c", on: next)?.core.role == .leader })
        for number in 0..<5 { #expect(await files.put("l\(number)", "value")) }
        for other in [leader, next] { await files.snapshot(on: other) }
        fleet.heal()
        // Free the disk space while a snapshot chunk is being written.
        files.duration = { if case .writeChunk = $0.work { 20 } else { 0 } }
        #expect(await files.run(atMost: 20_000) { server.log.incoming != nil })
        files.disk(full).isFull.withLock { $0 = false }
        let isReleased = await files.run(atMost: 20_000) {
            node.unsynced.contains { if case .filesReleased = $0 { true } else { false } }
        }
        #expect(isReleased)
        node.hasPromptDisk = true
        node.status.waitingForFile = false
        node.status.limitReached = false
        fleet.sync(node)
        #expect(await files.run { server.applied == fleet.server("c", on: next)?.applied })
    }
}
