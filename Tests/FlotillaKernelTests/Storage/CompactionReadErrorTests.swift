import FlotillaConsensus
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// Tests a segment whose compaction always fails because the segment is unreadable.
@Suite struct CompactionReadErrorTests {
    @Test func `a node with an unreadable segment still writes segments and accepts commands`() async throws {
        var configuration = KernelConfiguration()
        configuration.memoryTableBytes = 256 << 10
        configuration.flushBytes = 1
        configuration.minorCompactions = 1
        configuration.logTail = 0
        let fleet = try KernelFleet(1, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1])
        let files = try await FleetFiles(fleet)
        let value = String(repeating: "v", count: 10_000)
        for number in 0..<10 { #expect(await files.put("k\(number)", value)) }
        let server = try #require(fleet.server("c", on: 1))
        fleet[1].kernel.engine.logs.flush(server, through: server.core.durableIndex)
        #expect(await files.run { server.log.flushed == server.core.lastIndex })
        let unread = files.names(of: server.uid, on: 1).filter { $0.hasSuffix(".seg") }
        #expect(!unread.isEmpty)
        files.disk(1).refuse { path in unread.contains { path.hasSuffix($0) } ? 5 : nil }
        // Overwrite most of the segment's values, so that a compaction tries to rewrite the segment.
        for number in 0..<8 { #expect(await files.put("k\(number)", value)) }
        await files.snapshot(on: 1)
        #expect(await files.run { server.log.compaction.pauseEnd != nil })
        #expect(server.counters.failedReads == 1)
        #expect(fleet[1].events.contains { if case .engine(.readFailed) = $0 { true } else { false } })
        await files.run(milliseconds: 20_000)
        #expect(server.counters.failedReads == 5, "after 1, 2, 4 and 8 seconds")

        for number in 0..<60 {
            #expect(await files.put("more\(number)", value), "after \(number) more")
            await files.run(milliseconds: 100)
        }
    }
}
