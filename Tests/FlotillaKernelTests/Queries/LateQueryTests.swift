import FlotillaWire
import Testing

@testable import FlotillaKernel
@testable import FlotillaStorage

/// A leader is confirmed, and can't answer a consistent query yet.
@Suite struct LateQueryTests {
    private let fleet: KernelFleet
    private let server: HostedServer

    init() throws {
        fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        fleet.run(milliseconds: 100)
        server = try #require(fleet.server("c", on: 1))
    }

    @Test func `a query is refused at once while its leader reads its state from a snapshot`() throws {
        server.restore.markMachineMissing(afterInstallation: false)
        fleet[1].kernel.markDirty(server)
        let client = fleet.client(of: fleet[1])
        let asked = client.query(server.uid, .consistent)
        fleet.run(milliseconds: 100)
        #expect(client.rejection(asked)?.code == .busy)
    }

    @Test func `the refusal of a query that waits for entries does not speak of a majority`() throws {
        // As if the machine was being made of another member's snapshot.
        server.restore.begin(from: Samples.snapshot(of: server.uid, 1))
        fleet[1].kernel.markDirty(server)
        let client = fleet.client(of: fleet[1])
        let asked = client.query(server.uid, .consistent)
        fleet.run(milliseconds: 31_000)
        let error = try #require(client.rejection(asked))
        #expect(error.code == .timeout)
        #expect(!error.message.contains("majority"), "\(error)")
    }
}
