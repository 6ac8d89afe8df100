import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import Foundation
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a member that lacks two values that its snapshot references. The other members have since overwritten the
/// first value. They still have the second value, but one of those members may be down.
@Suite(.serialized) struct RepairOfOverwrittenValueTests {
    private let fleet: KernelFleet
    private let files: FleetFiles
    private let hurt: Int
    private var others: [Int] { (1...3).filter { $0 != hurt } }

    init() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        files = try await FleetFiles(fleet)
        hurt = try #require(fleet.leader(of: "c")) % 3 + 1
        await files.run(milliseconds: 500)
    }

    /// Puts a value and flushes it to a new segment on each member, together with `fill` values that overwrite each
    /// other.
    private func putApart(_ key: String, _ value: String, fill: Int = 0) async throws {
        #expect(await files.put(key, value))
        for number in 0..<fill { #expect(await files.put("x", "\(number)")) }
        await files.run(milliseconds: 100)
        for number in 1...3 {
            let server = try #require(fleet.server("c", on: number))
            fleet[number].kernel.engine.logs.flush(server, through: server.core.durableIndex)
        }
        await files.run(milliseconds: 100)
    }

    private func hold(_ text: String, on number: Int) throws -> [String] {
        let uid = try #require(fleet.server("c", on: number)).uid
        return files.names(of: uid, on: number).filter { name in
            var holds = false
            files.change(name, of: uid, on: number) { holds = $0.range(of: Data(text.utf8)) != nil }
            return name.hasSuffix(".seg") && holds
        }
    }

    /// Kills the node `hurt`, deletes its segments that contain `texts`, and restarts the node.
    private func lose(_ texts: [String]) async throws {
        let server = try #require(fleet.server("c", on: hurt))
        let lost = try texts.flatMap { try hold($0, on: hurt) }
        #expect(lost.count == texts.count)
        fleet.kill(fleet[hurt])
        for name in lost { files.discard(name, of: server.uid, on: hurt) }
        files.forgetEntries(through: server.core.durableIndex, of: server.uid, on: hurt)
        try await files.restart(hurt)
        #expect(await files.run { fleet.server("c", on: hurt)?.applied == fleet.server("c", on: others[0])?.applied })
    }

    /// Overwrites a value, and makes the other members take snapshots so that they discard the old value.
    private func overwrite(_ key: String, _ old: String) async throws {
        #expect(await files.put(key, "new"))
        await files.run(milliseconds: 500)
        for number in others { await files.snapshot(on: number) }
        await files.run(milliseconds: 1_000)
        for number in others { #expect(try hold(old, on: number) == []) }
    }

    private func answer(_ key: String, is value: String, within seconds: Int) async -> String {
        var answer = ""
        for _ in 0..<(seconds * 2) where answer != value {
            answer = await files.get(key, on: hurt)
            await files.run(milliseconds: 500)
        }
        return answer
    }

    @Test(arguments: [false, true]) func `a missing value is fetched even if another is unobtainable`(
        isOneDown: Bool
    ) async throws {
        for (key, value) in [("a", "first value"), ("b", "second value"), ("c", "third value")] {
            try await putApart(key, value)
        }
        for number in 1...3 { await files.snapshot(on: number) }
        try await lose(["first value", "second value"])
        try await overwrite("a", "first value")
        if isOneDown {
            fleet.kill(fleet[others[1]])
            #expect(await files.run { fleet.leader(of: "c") != nil })
        }
        #expect(await answer("b", is: "second value", within: isOneDown ? 30 : 2) == "second value")
    }

    /// A compaction has merged the neighbours of the missing segments. The new segment's index range includes both
    /// missing values, but the segment contains neither. All members are up.
    @Test func `a missing value is fetched even if its index is within a segment's range`() async throws {
        for (key, value) in [("a", "zeroth value"), ("b", "first value"), ("d", "second value"), ("e", "last value")] {
            try await putApart(key, value, fill: 8)
        }
        for number in 1...3 { await files.snapshot(on: number) }
        await files.run(milliseconds: 100)
        fleet.configuration.minorCompactions = 1
        try await lose(["first value", "second value"])
        await files.run(milliseconds: 1_000)
        #expect(await files.put("x", "last"))
        await files.run(milliseconds: 200)
        await files.snapshot(on: hurt)
        await files.run(milliseconds: 1_000)
        let uid = try #require(fleet.server("c", on: hurt)).uid
        #expect(files.names(of: uid, on: hurt).count { $0.hasSuffix(".seg") } == 1)
        try await overwrite("b", "first value")
        #expect(await answer("d", is: "second value", within: 30) == "second value")
    }
}
