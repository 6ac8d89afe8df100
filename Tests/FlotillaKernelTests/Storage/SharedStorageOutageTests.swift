import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a three-node cluster in which two nodes share a storage system. After both nodes have restarted, the storage
/// system fails reads for a little more than a minute.
@Suite struct SharedStorageOutageTests {
    @Test func `a cluster recovers when the disks of two members become readable again`() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let hurt = (1...3).filter { $0 != leader }
        #expect(await files.put("k", "old"))
        await files.run(milliseconds: 500)
        for number in 1...3 { await files.snapshot(on: number) }
        let names = try hurt.map { try #require(fleet.server("c", on: $0)?.log.floor).name }
        for number in hurt { fleet.kill(fleet[number]) }
        for number in hurt { try await files.restart(number) }
        for (number, name) in zip(hurt, names) { files.disk(number).refuse { $0.hasSuffix("/" + name) ? 5 : nil } }
        await files.run(milliseconds: 75_000)
        for number in hurt { files.disk(number).refuse { _ in nil } }
        await files.run(milliseconds: 30_000)
        #expect(await files.put("k", "new"))
    }
}
