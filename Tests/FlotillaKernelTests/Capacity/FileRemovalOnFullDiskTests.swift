import FlotillaConsensus
import FlotillaLog
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// A write-ahead log without disk space must not prevent the removal of files.
@Suite struct FileRemovalOnFullDiskTests {
    private func blockLog(of node: KernelFleet.Node, in rig: CapacityRig) async {
        await rig.setFreeDisk(0, on: 3)
        (node.status.diskFull, node.status.waitingForFile) = (true, true)
        node.kernel.walCompleted([], status: node.status)
        await rig.files.run(milliseconds: 1_100)
    }

    @Test func `a follower accepts no more entries than its disk can store`() async throws {
        let rig = try await CapacityRig(["c": "queue"])
        rig.fleet.configuration.logFileBytes = 100_000
        try await rig.restart(3, memory: nil)
        await rig.setFreeDisk(200_000, on: 3)
        rig.fleet[3].hasPromptDisk = false
        try await rig.enqueue(4, to: "c")
        let (leader, follower) = (try rig.server("c", on: 1), try rig.server("c", on: 3))
        #expect(leader.core.lastIndex - follower.core.lastIndex == 2)
        rig.fleet[3].hasPromptDisk = true
        rig.fleet.sync(rig.fleet[3])
        #expect(await rig.files.run { follower.applied == leader.applied })
    }

    @Test func `files are removed before snapshot and deletion records are durable if the disk is full`() async throws {
        let rig = try await CapacityRig(["kept": "queue", "deleted": "queue"])
        let (node, kept, deleted) = (rig.fleet[3], try rig.server("kept", on: 3), try rig.server("deleted", on: 3))
        for name in ["kept", "deleted"] { try await rig.enqueue(1, to: name) }
        for server in [kept, deleted] { node.kernel.engine.logs.flush(server, through: server.applied) }
        await rig.files.run(milliseconds: 100)
        node.hasPromptDisk = false
        node.kernel.engine.takeSnapshotSoon(of: kept)
        try node.kernel.deleteServer(deleted)
        await rig.files.run(milliseconds: 1_100)
        func hasSegments() -> [Bool] {
            [kept, deleted].map { rig.files.names(of: $0.uid, on: 3).contains { $0.hasSuffix(".seg") } }
        }
        #expect(hasSegments() == [true, true])
        await blockLog(of: node, in: rig)
        #expect(hasSegments() == [false, false])
    }
}
