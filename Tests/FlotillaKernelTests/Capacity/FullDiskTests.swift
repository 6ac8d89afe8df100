import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import Synchronization
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests which members are replaced when their node's disk is full.
@Suite struct FullDiskTests {
    /// Stores 2 MB in a queue, and then makes all writes to the data disk of `node` fail.
    private func fill(_ node: Int, of rig: CapacityRig) async throws -> HostedServer {
        try await rig.enqueue(20, to: "c")
        await rig.setFreeDisk(8 << 20, on: 1, 2, 3)
        return try await failWrites(on: node, of: rig)
    }

    private func failWrites(on node: Int, of rig: CapacityRig) async throws -> HostedServer {
        let server = try rig.server("c", on: node)
        rig.fleet[node].kernel.engine.logs.flush(server, through: server.applied)
        await rig.setFreeDisk(0, on: node)
        rig.files.disk(node).isFull.withLock { $0 = true }
        return server
    }

    @Test(arguments: [1, 3])
    func `an up-to-date member is replaced if it has no space to reclaim deleted data`(node: Int) async throws {
        let rig = try await CapacityRig(["c": "queue"])
        let (old, other) = (try await fill(node, of: rig), try rig.server("c", on: 2))
        rig.fleet[node].kernel.engine.takeSnapshotSoon(of: old)
        await rig.files.run(milliseconds: 45_000)
        #expect(other.core.configuration.isVoter(old.uid), "all of its data is live")
        #expect(!rig.fleet[node].kernel.fitness(of: old).canLead)

        try await rig.send(Queue.Command.settle(Array(1...18)), to: "c")
        try #require(await rig.files.run(atMost: 45_000) { old.isObsolete })
        rig.files.disk(node).isFull.withLock { $0 = false }
        #expect(await rig.files.run(atMost: 20_000) { other.core.configuration.voters.count == 3 })
        #expect(try rig.server("c", on: node).log.storedBytes < 300_000)
    }

    @Test(arguments: [2, 3])
    func `with two full disks, the member with disk space becomes the leader`(second: Int) async throws {
        let rig = try await CapacityRig(["c": "queue"])
        let full = [try await fill(1, of: rig), try await failWrites(on: second, of: rig)]
        try await rig.send(Queue.Command.settle(Array(1...18)), to: "c")
        try #require(await rig.files.run(atMost: 45_000) { rig.fleet.leader(of: "c") ?? 1 != 1 })
        #expect(rig.fleet.leader(of: "c") == 5 - second)
        #expect(await rig.files.run(atMost: 30_000) { full.contains { $0.isObsolete } })
    }

    @Test func `low disk space is reported until space is free again`() async throws {
        let rig = try await CapacityRig([:])
        for (free, isShort) in [(1 << 20, true), (0, true), (6 << 20, false), (0, true)] {
            await rig.setFreeDisk(free, on: 3)
            await rig.files.run(milliseconds: 11_000)
            #expect((rig.fleet[3].kernel.engine.capacityShortage != nil) == isShort)
        }
    }

    @Test func `a disk that is full briefly causes no replacement`() async throws {
        let rig = try await CapacityRig(["c": "queue"])
        let old = try await fill(3, of: rig)
        try await rig.send(Queue.Command.settle(Array(1...18)), to: "c")
        rig.fleet[3].kernel.engine.takeSnapshotSoon(of: old)
        await rig.files.run(milliseconds: 15_000)
        rig.files.disk(3).isFull.withLock { $0 = false }
        await rig.files.run(milliseconds: 45_000)
        #expect(!old.isObsolete && old.log.storedBytes < 300_000)
    }

    @Test func `a full separate log disk causes no replacement, and is reported if it blocks healing`() async throws {
        let rig = try await CapacityRig(["c": "queue"])
        try await rig.enqueue(20, to: "c")
        let (node, old, leader) = (rig.fleet[3], try rig.server("c", on: 3), try rig.server("c", on: 1))
        await rig.setFreeDisk(6 << 20, on: 3)
        node.status.diskFull = true
        node.kernel.walCompleted([], status: node.status)
        try await rig.send(Queue.Command.settle(Array(1...18)), to: "c")
        await rig.files.run(milliseconds: 30_000)
        #expect(old.applied < leader.applied && leader.core.configuration.isVoter(old.uid))
        #expect(rig.fleet[1].kernel.obstacleToHealing(of: leader) == nil)

        rig.fleet.kill(rig.fleet[2])
        await rig.files.run(milliseconds: 3_000)
        #expect(rig.fleet[1].kernel.obstacleToHealing(of: leader)?.hasSuffix("is used up on n3") == true)
    }
}
