import FlotillaMachines
import FlotillaWire
import Foundation
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests that a node that rejects commands because of too many entries in memory soon accepts commands again, even
/// though no write-ahead log file is full.
@Suite struct MemoryLimitTests {
    private static let bound = 1 << 20

    private func fleet() throws -> KernelFleet {
        var configuration = KernelConfiguration()
        configuration.memoryTableBytes = Self.bound
        return try KernelFleet(1, configuration: configuration)
    }

    /// Completes all pending flush jobs, and returns the number of those jobs.
    private func flush(_ fleet: KernelFleet) -> Int {
        let jobs = fleet[1].jobs
        fleet[1].jobs = []
        var count = 0
        for job in jobs {
            guard case .flush(let order) = job.work, let first = order.regions.first?.first,
                let last = order.regions.last?.last
            else { continue }
            let segment = Segment(
                uid: job.server, number: order.number, kind: .flushed, salt: order.salt, first: first, last: last,
                count: last - first + 1, entryBytes: order.regions.reduce(0) { $0 + $1.bytes.readableBytes },
                fileBytes: 0,
                hiding: .nothing, termRuns: [], configurations: [], lastTime: 0, isReadable: true)
            fleet[1].kernel.engine.jobEnded(
                StorageOutcome(number: job.number, server: job.server, result: .success(.flushed([segment]))))
            count += 1
        }
        return count
    }

    /// Puts values into the clusters in turn until a command is rejected, and returns the number of accepted commands.
    private func fill(_ servers: [ServerUID], _ client: TestClient, valueBytes: Int) throws -> Int {
        for count in 0..<10_000 {
            let value = ByteBuffer(repeating: 1, count: valueBytes)
            var command = ByteBuffer()
            KeyValue.Command.put(KeyValue.Key("key"), value, ifIndex: nil).encode(into: &command)
            let number = client.submit([command], to: servers[count % servers.count])[0]
            guard let refusal = client.rejections[number] else { continue }
            #expect(refusal.code == .busy)
            #expect(refusal.message.contains("memory-table-max-bytes"))
            return count
        }
        Issue.record("nothing was refused")
        return 0
    }

    private func servers(_ count: Int, _ fleet: KernelFleet) throws -> [ServerUID] {
        try (0..<count).map { number in
            try fleet.start("kv-\(number)", machine: "kv", on: [1])
            return try #require(fleet.server("kv-\(number)", on: 1)).uid
        }
    }

    @Test func `a member at the memory limit is flushed before the WAL file is full`() throws {
        let fleet = try fleet()
        let servers = try servers(1, fleet)
        let client = fleet.client(of: fleet[1])
        let first = try fill(servers, client, valueBytes: 1_000)
        #expect(flush(fleet) == 0)
        fleet.run(milliseconds: 50)
        #expect(flush(fleet) == 1)
        #expect(fleet[1].kernel.engine.entryMemory.bytes < Self.bound / 2)
        #expect(try fill(servers, client, valueBytes: 1_000) > first / 2)
    }

    @Test func `the cluster that uses the most memory has its commands rejected first`() throws {
        let fleet = try fleet()
        let (servers, client) = (try servers(2, fleet), fleet.client(of: fleet[1]))
        _ = try fill([servers[0]], client, valueBytes: 1_000)
        #expect(try fill([servers[1]], client, valueBytes: 1_000) > 20)
        #expect(fleet[1].kernel.engine.entryMemory.bytes <= Self.bound + 100)
    }

    @Test func `clusters with similar memory usage are both rejected, while a small cluster is not`() throws {
        let fleet = try fleet()
        let (servers, client) = (try servers(3, fleet), fleet.client(of: fleet[1]))
        _ = try fill([servers[0], servers[0], servers[0], servers[1]], client, valueBytes: 1_000)
        #expect(try fill([servers[1]], client, valueBytes: 1_000) == 0)
        #expect(try fill([servers[2]], client, valueBytes: 1_000) > 20)
    }

    @Test func `a node that keeps rejecting large commands reports that it is out of capacity`() throws {
        let fleet = try fleet()
        _ = try fill(try servers(1, fleet), fleet.client(of: fleet[1]), valueBytes: 150_000)
        #expect(fleet[1].kernel.engine.entryMemory.bytes < Self.bound / 8 * 7)
        #expect(fleet.run { fleet[1].kernel.engine.isFull })
        #expect(flush(fleet) == 1)
        #expect(fleet.run { !fleet[1].kernel.engine.isFull })
    }

    @Test func `a node that rejects a large command but accepts a small one is not out of capacity`() throws {
        let fleet = try fleet()
        let (servers, client) = (try servers(1, fleet), fleet.client(of: fleet[1]))
        _ = try fill(servers, client, valueBytes: 150_000)
        var command = ByteBuffer()
        KeyValue.Command.put(KeyValue.Key("key"), ByteBuffer(), ifIndex: nil).encode(into: &command)
        let number = client.submit([command], to: servers[0])[0]
        fleet.run(milliseconds: 3_000)
        #expect(client.rejections[number] == nil && !fleet[1].kernel.engine.isFull)
    }

    @Test func `a command larger than the memory limit does not make a node report a lack of capacity`() throws {
        let fleet = try fleet()
        #expect(try fill(try servers(1, fleet), fleet.client(of: fleet[1]), valueBytes: Self.bound) == 0)
        fleet.run(milliseconds: 3_000)
        #expect(!fleet[1].events.contains { if case .engine(.outOfRoom) = $0 { true } else { false } })
    }

    @Test func `only as many small members are flushed as are needed to free half of the memory`() throws {
        let fleet = try fleet()
        let servers = try servers(40, fleet)
        let client = fleet.client(of: fleet[1])
        // Each member stays below `flushBytes`, so a full write-ahead log file would not flush it.
        _ = try fill(servers, client, valueBytes: 1_000)
        fleet.run(milliseconds: 50)
        let flushed = flush(fleet)
        #expect((15...25).contains(flushed), "\(flushed)")
        #expect(fleet[1].kernel.engine.entryMemory.bytes <= Self.bound / 2)
        fleet.run(milliseconds: 50)
        #expect(flush(fleet) == 0)
        #expect(try fill(servers, client, valueBytes: 1_000) > 200)
    }

    @Test func `a flush that fails on a full disk is retried only after a pause`() throws {
        let fleet = try fleet()
        let servers = try servers(1, fleet)
        _ = try fill(servers, fleet.client(of: fleet[1]), valueBytes: 1_000)
        fleet.run(milliseconds: 50)
        let job = try #require(fleet[1].jobs.first)
        fleet[1].jobs = []
        let error = StorageError(FileSystemError(operation: "write", path: "segment", errno: ENOSPC))
        fleet[1].kernel.engine.jobEnded(StorageOutcome(number: job.number, server: job.server, result: .failure(error)))
        fleet.run(milliseconds: 500)
        #expect(fleet[1].jobs.isEmpty)
        #expect(fleet[1].tidyings == 1, "what deleted servers had makes room")
        fleet.run(milliseconds: 600)
        #expect(flush(fleet) == 1)
    }
}
