import FlotillaConsensus
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// Tests a compaction that had to wait for a flush, which then failed because the disk was full.
@Suite struct FullDiskCompactionTests {
    @Test func `an obsolete segment is removed when the node retries its failed writes`() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(1, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1])
        let files = try await FleetFiles(fleet)
        #expect(await files.put("k", "old"))
        let server = try #require(fleet.server("c", on: 1))
        fleet[1].kernel.engine.logs.flush(server, through: server.core.durableIndex)
        #expect(await files.run { server.log.flushed == server.core.lastIndex })
        let old = try #require(files.names(of: server.uid, on: 1).first { $0.hasSuffix(".seg") })
        #expect(await files.put("k", "new"))
        server.log.work.begin(.flush)
        await files.snapshot(on: 1)
        #expect(await files.run { server.log.compaction.isDue })
        server.log.work.end(.flush)
        fleet[1].kernel.engine.logs.retries.writeFailed(at: fleet.now)
        #expect(await files.run { !files.names(of: server.uid, on: 1).contains(old) })
    }
}
