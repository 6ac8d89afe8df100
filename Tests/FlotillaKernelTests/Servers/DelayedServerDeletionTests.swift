import FlotillaConsensus
import FlotillaLog
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests deleting a member while its node is writing a snapshot chunk from another member. The deletion must wait until
/// the write has finished.
@Suite struct DelayedServerDeletionTests {
    private let fleet: KernelFleet
    private let server: HostedServer
    private let client: TestClient
    private let job: StorageJob
    private let asked: UInt64

    init() throws {
        fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        server = try #require(fleet.server("c", on: 1))
        client = fleet.client(of: fleet[1])
        fleet[1].kernel.engine.logs.receiveOffer(
            of: SnapshotName(index: 90, term: 1), from: ServerUID(high: 9, low: 9), for: server)
        fleet[1].kernel.writeSampleChunk(for: server)
        asked = client.ask(.controlServer(server.creation.clusterName, .delete, timeoutMilliseconds: 10_000))
        job = try #require(fleet[1].jobs.last)
        fleet.run(milliseconds: 200)
    }

    @Test func `a delayed deletion of a member is executed when the blocking write finishes`() throws {
        #expect(client.response(asked) == nil && fleet.server("c", on: 1) === server)
        fleet[1].kernel.engine.jobEnded(
            StorageOutcome(number: job.number, server: server.uid, result: .success(.progress(.file(offset: 5)))))
        #expect(fleet.run(atMost: 1_000) { client.response(asked) == .done })
        #expect(fleet.server("c", on: 1) == nil)
    }

    @Test func `a delayed deletion does not delete a new cluster with the same name`() throws {
        let deletion = client.ask(.deleteCluster(server.uid, timeoutMilliseconds: 5_000))
        #expect(fleet.run { client.response(deletion) == .done })
        try fleet.start("c", on: [1])
        fleet.run(milliseconds: 1_000)
        #expect(client.response(asked) == .done)
        #expect(fleet.server("c", on: 1) != nil)
    }
}
