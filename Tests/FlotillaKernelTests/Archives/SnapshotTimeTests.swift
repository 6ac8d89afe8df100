import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests the timestamps of snapshots, which the archiver uses to choose a snapshot for a restore and to detect missing
/// entries after the snapshot.
@Suite struct SnapshotTimeTests {
    @Test func `a snapshot has the timestamp of its last entry, even if the log has later entries`() throws {
        let fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        _ = try #require(try fleet.add(1, at: 1))
        let server = try #require(fleet.server("c", on: 1))
        fleet.run(milliseconds: 5_000)
        let time = server.logClock.newestEntry
        // Stall the disk, so that the next command is appended but cannot be applied.
        fleet[1].hasPromptDisk = false
        let client = fleet.client(of: fleet[1])
        _ = client.add(2, to: server.uid)
        #expect(server.logClock.newestEntry > time)
        fleet[1].jobs = []
        _ = client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        let orders = fleet[1].jobs.compactMap { job -> SnapshotOrder? in
            if case .snapshot(let order) = job.work { order } else { nil }
        }
        #expect(orders.map(\.metadata.time) == [time])
    }
}
