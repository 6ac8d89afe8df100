import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import Foundation
import Synchronization
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a leader whose snapshot file is corrupted when a follower needs it. The leader's state machine and the third
/// member are intact.
@Suite(.serialized) struct CorruptedLeaderSnapshotTests {
    @Test(arguments: [false, true]) func `a leader rewrites its corrupted snapshot, and the follower catches up`(
        isRefused: Bool
    ) async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let behind = leader % 3 + 1
        await files.run(milliseconds: 500)
        for other in 1...3 where other != behind { fleet.cut(fleet[behind], fleet[other]) }
        #expect(await files.put("some longer key", "new"))
        for other in 1...3 where other != behind { await files.snapshot(on: other) }
        let source = try #require(fleet.server("c", on: leader))
        let name = try #require(source.log.floor).name
        if isRefused {
            // Identify the unreadable file by its inode, so that a new file with the same name is readable.
            let corrupted = Mutex<UInt64?>(nil)
            files.disk(leader).refuse { path in
                guard path.hasSuffix("/" + name) else { return nil }
                // A file that does not exist yet has no inode number, so its read is not failed here.
                let attributes = try? FileManager.default.attributesOfItem(atPath: path)
                guard let file = (attributes?[.systemFileNumber] as? NSNumber)?.uint64Value else { return nil }
                return corrupted.withLock { corrupted in
                    corrupted = corrupted ?? file
                    return file == corrupted ? 5 : nil
                }
            }
        } else {
            files.change(name, of: source.uid, on: leader) { bytes in
                guard let found = bytes.range(of: Data("some longer key".utf8)) else { return }
                bytes[found.lowerBound] ^= 1
            }
        }
        fleet.heal()
        #expect(await files.run(atMost: 30_000) { fleet.server("c", on: behind)?.applied == source.applied })
        #expect(await files.get("some longer key", on: behind) == "new")
    }

    @Test func `a member does not keep rewriting snapshots if its disk cannot read any of them`() async throws {
        let fleet = try KernelFleet(1)
        try fleet.start("c", machine: "kv", on: [1])
        let files = try await FleetFiles(fleet)
        #expect(await files.put("k", "value"))
        files.disk(1).refuse { $0.hasSuffix(".snap") ? 5 : nil }
        let server = try #require(fleet.server("c", on: 1))
        fleet[1].kernel.engine.logs.flush(server, through: server.core.durableIndex)
        await files.snapshot(on: 1)
        await files.run(milliseconds: 10_000)
        #expect(server.counters.snapshotsWritten <= 2)
    }
}
