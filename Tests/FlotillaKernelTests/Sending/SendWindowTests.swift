import FlotillaConsensus
import FlotillaLog
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests many clusters that send entries to a node whose connection is temporarily stalled or partitioned.
@Suite struct SendWindowTests {
    private let fleet: KernelFleet
    private let leaders: [HostedServer]

    init() throws {
        let fleet = try KernelFleet(3)
        leaders = try (0..<24).map { number in
            try fleet.start("c\(number)", machine: "kv", on: [1, 2, 3])
            return try #require(fleet.server("c\(number)", on: 1))
        }
        self.fleet = fleet
    }

    private var areLevel: Bool {
        leaders.allSatisfy { leader in leader.core.peerOverview.allSatisfy { $0.match == leader.core.lastIndex } }
    }

    @Test func `a stalled connection buffers little, reports its backlog, and gets each entry once`() throws {
        let link = try #require(fleet[1].kernel.peersByID[fleet[3].id]?.link)
        fleet.setStalled(true, link.id, of: fleet[1])
        let client = fleet.client(of: fleet[1])
        for leader in leaders { client.put(25, ofBytes: 4_000, to: leader.uid) }
        #expect(client.results.count == 600 && link.unsentBytes < 256 << 10)
        let queued = try #require(fleet[1].kernel.overview().values.first { $0.name == "worst_peer_queued_bytes" })
        #expect((2_200_000..<2_600_000).contains(queued.value))
        fleet.setStalled(false, link.id, of: fleet[1])
        #expect(areLevel && fleet[3].kernel.hostedServers.allSatisfy { $0.counters.entriesReceived == 26 })
    }

    @Test func `at most 16 leaders read segments at a time for a node that reconnects`() async throws {
        let files = try await FleetFiles(fleet)
        for other in [1, 2] { fleet.cut(fleet[other], fleet[3]) }
        for leader in leaders {
            fleet.client(of: fleet[1]).put(ofBytes: 4_000, to: leader.uid)
            fleet[1].kernel.engine.logs.flush(leader, through: leader.core.durableIndex)
        }
        #expect(await files.run { leaders.allSatisfy { $0.table.byteCount == 0 } })
        fleet.heal()
        fleet.run(milliseconds: 3_000)
        #expect(leaders.count(where: \.segmentReads.isFetching) == 16)
        #expect(await files.run { areLevel })
        #expect(leaders.allSatisfy { $0.segmentReads.fetched.isEmpty })
    }
}
