import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import Foundation
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a segment with a live value that is missing when a node starts. A compaction merges the neighbouring segments
/// before any query needs the value.
@Suite(.serialized) struct MissingSegmentCompactionTests {
    private let fleet: KernelFleet
    private let files: FleetFiles
    private let hurt: Int

    init() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        files = try await FleetFiles(fleet)
        hurt = try #require(fleet.leader(of: "c")) % 3 + 1
        await files.run(milliseconds: 500)
    }

    private func mergeAroundGap() async throws {
        let server = try #require(fleet.server("c", on: hurt))
        for key in ["a", "b", "c"] {
            #expect(await files.put(key, "value \(key)"))
            for number in 0..<8 { #expect(await files.put("x", "\(number)")) }
            await files.run(milliseconds: 100)
            fleet[hurt].kernel.engine.logs.flush(server, through: server.core.durableIndex)
            await files.run(milliseconds: 100)
        }
        await files.snapshot(on: hurt)
        await files.run(milliseconds: 100)
        fleet.kill(fleet[hurt])
        for name in files.names(of: server.uid, on: hurt) where name.hasSuffix(".seg") {
            var isWanted = false
            files.change(name, of: server.uid, on: hurt) { isWanted = $0.range(of: Data("value b".utf8)) != nil }
            if isWanted { files.discard(name, of: server.uid, on: hurt) }
        }
        files.forgetEntries(through: server.core.durableIndex, of: server.uid, on: hurt)
        fleet.configuration.minorCompactions = 1
        try await files.restart(hurt)
        await files.run(milliseconds: 1_000)
        #expect(await files.put("x", "last"))
        await files.run(milliseconds: 200)
        await files.snapshot(on: hurt)
        await files.run(milliseconds: 1_000)
        #expect(files.names(of: server.uid, on: hurt).count { $0.hasSuffix(".seg") } == 1)
    }

    @Test func `a query makes the node fetch a missing value from the other members`() async throws {
        try await mergeAroundGap()
        var answer = ""
        for _ in 0..<20 where answer != "value b" {
            answer = await files.get("b", on: hurt)
            await files.run(milliseconds: 500)
        }
        #expect(answer == "value b")
        #expect(await files.get("a", on: hurt) == "value a")
    }

    @Test func `a leader fetches a missing value before it sends a snapshot that references it`() async throws {
        try await mergeAroundGap()
        let uid = try #require(fleet.server("c", on: hurt)).uid
        let old = try #require(fleet.leader(of: "c"))
        fleet[old].kernel.transferLeadership(of: try #require(fleet.server("c", on: old)), to: uid)
        #expect(await files.run { fleet.leader(of: "c") == hurt })
        // Partition a follower and take a snapshot on the leader, so that the follower needs the snapshot.
        for other in 1...3 where other != old { fleet.cut(fleet[old], fleet[other]) }
        #expect(await files.put("y", "new"))
        await files.snapshot(on: hurt)
        fleet.heal()
        let applied = try #require(fleet.server("c", on: hurt)).applied
        #expect(await files.run(atMost: 30_000) { fleet.server("c", on: old)!.applied >= applied })
        #expect(await files.get("b", on: old) == "value b")
    }
}
