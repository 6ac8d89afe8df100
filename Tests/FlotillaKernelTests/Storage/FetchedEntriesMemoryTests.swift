import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests that entries that were read from segments, megabytes at a time, are released when the cluster becomes idle, as
/// most clusters are.
@Suite struct FetchedEntriesMemoryTests {
    private let fleet: KernelFleet
    private let files: FleetFiles
    private let source: HostedServer
    private let leader: Int
    private var behind: Int { leader % 3 + 1 }

    init() async throws {
        fleet = try KernelFleet(3)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        files = try await FleetFiles(fleet)
        leader = try #require(fleet.leader(of: "c"))
        source = try #require(fleet.server("c", on: leader))
    }

    private func flush(_ number: Int) async throws {
        let server = try #require(fleet.server("c", on: number))
        fleet[number].kernel.engine.logs.flush(server, through: server.core.durableIndex)
        #expect(await files.run { server.log.flushed == server.core.lastIndex })
    }

    @Test func `a leader releases entries read from segments once the follower has caught up`() async throws {
        fleet.kill(fleet[behind])
        for number in 0..<5 { #expect(await files.put("k\(number)", "value")) }
        try await flush(leader)
        try await files.restart(behind)
        let server = try #require(fleet.server("c", on: behind))
        #expect(await files.run { server.applied == source.applied })
        #expect(source.counters.entriesFetched > 0, "they were not in memory")
        await files.run(milliseconds: 2_500)
        #expect(source.segmentReads.fetched.isEmpty)
    }

    @Test func `a restarted member releases entries read from segments once they are applied`() async throws {
        for number in 0..<5 { #expect(await files.put("k\(number)", "value")) }
        await files.run(milliseconds: 1_500)
        try await flush(behind)
        fleet.kill(fleet[behind])
        try await files.restart(behind)
        let server = try #require(fleet.server("c", on: behind))
        #expect(await files.run { server.applied == source.applied })
        #expect(server.counters.entriesFetched > 0, "they were not in memory")
        await files.run(milliseconds: 2_500)
        #expect(server.segmentReads.replay.isEmpty)
    }
}
