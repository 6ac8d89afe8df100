import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a cluster whose automatic snapshots are disabled by the maximum interval
/// (`jobs:snapshot-interval-bytes=9223372036854775807`). A client requests a snapshot while the disk is full.
@Suite struct UnlimitedSnapshotIntervalTests {
    @Test func `a snapshot that fails on a full disk does not crash a node with the maximum interval`() throws {
        var configuration = KernelConfiguration()
        configuration.clusters["c"] = ClusterSettings()
        configuration.clusters["c"]?.snapshotBytes = .max
        let fleet = try KernelFleet(1, configuration: configuration)
        try fleet.start("c", on: [1])
        let server = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: fleet[1])
        #expect(client.number(client.add(1, to: server.uid)[0]) == 1)
        fleet[1].jobs = []
        client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        let job = try #require(fleet[1].jobs.first)
        let error = StorageError(FileSystemError(operation: "write", path: "/a", errno: 28))
        fleet[1].kernel.engine.jobEnded(StorageOutcome(number: job.number, server: job.server, result: .failure(error)))
        fleet.settle()
        #expect(client.number(client.add(2, to: server.uid)[0]) == 3)
    }
}
