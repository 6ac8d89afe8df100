import FlotillaConsensus
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// Tests that members automatically reclaim the disk space of obsolete data.
@Suite struct ReclaimingTests {
    private static let value = String(repeating: "v", count: 20_000)

    /// Starts clusters that check for reclaimable space after each `interval`, or after the node has applied 4 MiB. A
    /// busy member may keep 16 KiB of obsolete data.
    private func started(
        _ names: [String] = ["c"], machine: String = "kv", interval: Duration = .seconds(2), on nodes: [Int] = [1]
    ) async throws -> FleetFiles {
        var configuration = KernelConfiguration()
        configuration.reclaimInterval = interval
        configuration.snapshotBytes = 1 << 20
        configuration.checkpointInterval = 1
        let fleet = try KernelFleet(nodes.count, configuration: configuration)
        for name in names { try fleet.start(name, machine: machine, on: nodes) }
        return try await FleetFiles(fleet)
    }

    private func submit(_ command: some WireCodable, _ files: FleetFiles) async throws {
        let (server, node) = try files.fleet.servingLeader()
        let client = files.fleet.client(of: files.fleet[node])
        var bytes = ByteBuffer()
        command.encode(into: &bytes)
        let number = client.submit([bytes], to: server.uid)[0]
        #expect(await files.run { client.results[number] != nil })
    }

    @Test func `idle members reclaim the disk space of deleted values`() async throws {
        let files = try await started(on: [1, 2, 3])
        let servers = (1...3).compactMap { files.fleet.server("c", on: $0) }
        for number in 0..<80 { #expect(await files.put("k\(number)", Self.value)) }
        await files.run(milliseconds: 7_000)
        #expect(servers.allSatisfy { $0.counters.reclaims == 0 }, "all is live")
        for number in 2..<80 { try await submit(KeyValue.Command.delete(KeyValue.Key("k\(number)")), files) }
        #expect(await files.run { servers.allSatisfy { $0.log.storedBytes < 3 * 41_000 } })
        for node in 1...3 { #expect(await files.get("k1", on: node) == Self.value) }
        await files.run(milliseconds: 5_000)
        #expect(servers.allSatisfy { !$0.log.reclaiming.isInRound }, "nothing is left to do")
    }

    @Test func `an idle member reclaims the disk space of its checkpoints`() async throws {
        let files = try await started()
        let server = try #require(files.fleet.server("c", on: 1))
        for number in 0..<60 { #expect(await files.put("\(number)" + String(repeating: "k", count: 300), "v")) }
        for _ in 0..<6 {
            server.wantsCheckpoint = true
            #expect(await files.put("k", "v"))
            #expect(await files.run { !server.wantsCheckpoint })
        }
        #expect(server.log.snapshots.checkpoints.count >= 4)
        #expect(await files.run { server.log.snapshots.checkpoints.isEmpty })
    }

    @Test func `a member reclaims the disk space of overwritten values after a restart`() async throws {
        let files = try await started()
        for _ in 0..<20 { #expect(await files.put("k", Self.value)) }
        files.fleet.kill(files.fleet[1])
        try await files.restart(1)
        let server = try #require(files.fleet.server("c", on: 1))
        #expect(server.log.storedBytes > 400_000)
        #expect(await files.run { server.log.storedBytes < 3 * 20_000 })
        #expect(await files.get("k", on: 1) == Self.value)
    }

    @Test(arguments: [false, true])
    func `a member reclaims obsolete segments soon after a restart`(hasSnapshot: Bool) async throws {
        let files = try await started(interval: .seconds(60))
        let old = try #require(files.fleet.server("c", on: 1))
        for number in 0..<20 { #expect(await files.put(number == 0 ? "kept" : "k", Self.value)) }
        files.fleet[1].kernel.engine.logs.flush(old, through: old.applied)
        await files.run(milliseconds: 1_100)
        if hasSnapshot { await files.snapshot(on: 1) }
        try #require(old.log.segments.fileBytes > 400_000)
        files.fleet.kill(files.fleet[1])
        try await files.restart(1)
        let server = try #require(files.fleet.server("c", on: 1))
        #expect(await files.run(atMost: hasSnapshot ? 500 : 6_000) { server.log.storedBytes < 3 * 20_000 })
        #expect(await files.get("kept", on: 1) == Self.value)
    }

    /// No single cluster writes enough to trigger its own snapshot, and the reclaim interval never elapses.
    @Test func `the total log size of many busy clusters stays bounded`() async throws {
        let names = (0..<20).map { "c\($0)" }
        let files = try await started(names, interval: .seconds(3_600))
        var most = 0
        for _ in 0..<36 {
            for name in names { #expect(await files.put("k", Self.value, of: name)) }
            await files.run(milliseconds: 1_000)
            most = max(most, files.fleet[1].kernel.hostedServers.reduce(0) { $0 + $1.log.storedBytes })
        }
        #expect(most < 10 << 20, "two rounds and a second, of 14 MB")
    }

    @Test func `reclaiming disk space keeps the entries of the latest interval for followers`() async throws {
        let files = try await started()
        let server = try #require(files.fleet.server("c", on: 1))
        #expect(await files.put("k", Self.value))
        #expect(await files.run { server.log.reclaiming.isInRound })
        let before = server.applied
        for _ in 0..<10 { #expect(await files.put("k", Self.value)) }
        #expect(await files.run { server.log.floor?.index == server.applied })
        #expect(server.core.logTerms.baseIndex == before)
    }

    @Test func `a state machine without a size estimate is measured by taking a snapshot`() async throws {
        let files = try await started(machine: "counter")
        let server = try #require(files.fleet.server("c", on: 1))
        // Register a large snapshot, as if the state had been large earlier.
        let large = SnapshotFile(
            directory: server.log.snapshots.directory, kind: .snapshot, index: 1, term: 1, bytes: 1 << 20,
            liveCount: 0)
        server.log.addWritten(large)
        server.log.raiseFloor(to: large)
        _ = files.fleet.client(of: files.fleet[1]).add(1, to: server.uid)
        #expect(await files.run { server.log.floor?.index == server.applied })
    }

    @Test func `a key-value state machine's estimate of its live data is near its stored size`() async throws {
        let files = try await started()
        let server = try #require(files.fleet.server("c", on: 1))
        for number in 0..<200 { #expect(await files.put("\(number)" + String(repeating: "k", count: 300), "v")) }
        await files.snapshot(on: 1)
        files.fleet[1].kernel.engine.logs.flush(server, through: server.applied)
        #expect(await files.run { server.table.isEmpty })
        #expect((9...11).contains(10 * server.log.storedBytes / server.liveBytes))
    }
}
