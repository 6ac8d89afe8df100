import FlotillaConsensus
import FlotillaLog
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests that a member takes snapshots again after a failed snapshot, once its state machine has been replaced.
@Suite struct SnapshotAfterFailureTests {
    /// The snapshot fails either before or after the member is stopped.
    @Test(arguments: [false, true]) func `a restarted member takes snapshots again`(isStopped: Bool) throws {
        let fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        let kernel = fleet[1].kernel
        let server = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: fleet[1])
        _ = client.add(1, to: server.uid)
        fleet[1].jobs = []
        let refused = client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        let job = try #require(fleet[1].jobs.first)
        func fail() {
            let error = StorageError(.machine, "the machine can't encode its state")
            kernel.engine.jobEnded(StorageOutcome(number: job.number, server: server.uid, result: .failure(error)))
            fleet.settle()
        }
        if !isStopped { fail() }
        #expect(kernel.stopServer(of: server.creation.clusterName) == nil)
        if isStopped { fail() }
        guard case .error? = client.response(refused) else {
            Issue.record("the snapshot has not failed: \(String(describing: client.response(refused)))")
            return
        }

        #expect(kernel.startServer(of: server.creation.clusterName) == nil)
        #expect(fleet.waitForLeader())
        fleet[1].jobs = []
        let taken = client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        #expect(client.response(taken) == nil, "it waits for the snapshot")
        #expect(fleet[1].jobs.contains { if case .snapshot = $0.work { true } else { false } })
    }

    @Test func `a member takes snapshots again after installing another member's snapshot`() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let behind = leader % 3 + 1
        let server = try #require(fleet.server("c", on: behind))
        await files.run(milliseconds: 500)
        for other in 1...3 where other != behind { fleet.cut(fleet[behind], fleet[other]) }
        server.suspendSnapshots()
        for number in 0..<5 { #expect(await files.put("k\(number)", "value")) }
        for other in 1...3 where other != behind { await files.snapshot(on: other) }
        fleet.heal()
        #expect(await files.run { server.counters.snapshotsInstalled == 1 })

        #expect(await files.put("k", "value"))
        let last = try #require(fleet.server("c", on: leader)).applied
        #expect(await files.run { server.applied >= last })
        await files.snapshot(on: behind)
        #expect(server.log.floor.map { $0.index >= last } == true)
    }
}
