import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests consistent queries to a leader that has a majority, but whose state machine is still being restored.
@Suite struct LateQueryTests {
    private let fleet: KernelFleet
    private let server: HostedServer

    init() throws {
        fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        fleet.run(milliseconds: 100)
        server = try #require(fleet.server("c", on: 1))
    }

    @Test func `a query is rejected immediately while the leader restores its state from a snapshot`() throws {
        server.restore.markMachineMissing(afterInstallation: false)
        fleet[1].kernel.engine.markDirty(server)
        let client = fleet.client(of: fleet[1])
        let asked = client.query(server.uid, .consistent)
        fleet.run(milliseconds: 100)
        #expect(client.rejection(asked)?.code == .busy)
    }

    @Test func `the timeout error of a query that waits for entries does not blame a missing majority`() throws {
        // Simulate that the state machine is being restored from another member's snapshot.
        server.restore.begin(from: Samples.snapshot(of: server.uid, 1))
        fleet[1].kernel.engine.markDirty(server)
        let client = fleet.client(of: fleet[1])
        let asked = client.query(server.uid, .consistent)
        fleet.run(milliseconds: 31_000)
        let error = try #require(client.rejection(asked))
        #expect(error.code == .timeout)
        #expect(!error.message.contains("majority"), "\(error)")
    }
}
