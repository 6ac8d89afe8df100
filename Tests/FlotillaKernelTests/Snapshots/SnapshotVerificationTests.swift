import FlotillaLog
import FlotillaStorage
import FlotillaWire
import Foundation
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite struct SnapshotVerificationTests {
    @Test(arguments: [false, true])
    func `a request for an existing snapshot writes it again only if it is corrupted`(isCorrupted: Bool) async throws {
        let fleet = try KernelFleet(1)
        try fleet.start("c", machine: "kv", on: [1])
        let (files, server) = (try await FleetFiles(fleet), try #require(fleet.server("c", on: 1)))
        await files.put("key", "value")
        await files.snapshot(on: 1)
        let name = try #require(server.log.floor).name
        if isCorrupted { files.change(name, of: server.uid, on: 1) { $0[$0.count / 2] ^= 1 } }
        let client = fleet.client(of: fleet[1])
        let ticket = client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        #expect(await files.run { client.response(ticket) == .done })
        #expect(server.counters.snapshotsWritten == (isCorrupted ? 2 : 1))
        fleet.kill(fleet[1])
        try await files.restart(1)
        await files.run(milliseconds: 1_000)
        #expect(await files.get("key", on: 1) == "value")
    }
}
