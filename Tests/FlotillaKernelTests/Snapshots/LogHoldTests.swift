import FlotillaConsensus
import FlotillaLog
import FlotillaWire
import NIOCore
import Synchronization
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests the limits on the entries that a member retains for slow readers of its log or snapshots.
@Suite struct LogHoldTests {
    private static let value = String(repeating: "v", count: 20_000)
    private let fleet: KernelFleet
    private let files: FleetFiles
    private let server: HostedServer
    private let leader: Int
    private let behind: Int

    /// Creates a cluster whose nodes retain up to 400 KB for readers. One follower is partitioned and needs a snapshot.
    init() async throws {
        var configuration = KernelConfiguration()
        (configuration.logTail, configuration.logTailBytes, configuration.snapshotBytes) = (0, 200_000, 1 << 20)
        (configuration.minorCompactions, configuration.flushBytes) = (1, 1)
        fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        files = try await FleetFiles(fleet)
        (server, leader) = try fleet.servingLeader()
        behind = leader % 3 + 1
        await files.run(milliseconds: 500)
        for other in 1...3 where other != behind { fleet.cut(fleet[behind], fleet[other]) }
        await overwrite(seconds: 1)
    }

    /// Writes 100 KB and takes a snapshot once per simulated second.
    ///
    /// - Returns: The largest number of bytes that the leader stored at any of these times.
    @discardableResult
    private func overwrite(seconds: Int) async -> Int {
        var most = 0
        for _ in 0..<seconds {
            for number in 0..<5 { #expect(await files.put("k\(number)", Self.value)) }
            await files.snapshot(on: leader)
            await files.run(milliseconds: 1_000)
            most = max(most, server.log.storedBytes)
        }
        return most
    }

    private func readLog(from index: LogIndex, by client: TestClient) async -> LogRead? {
        let number = client.ask(.archive(.readLog(server.uid, from: index, timeoutMilliseconds: 0)))
        _ = await files.run { client.response(number) != nil }
        return if case .archive(.log(let read))? = client.response(number) { read } else { nil }
    }

    @Test func `log entries are retained until the archiver has read them`() async throws {
        let (client, next) = (fleet.client(of: fleet[leader]), server.applied.next)
        _ = await readLog(from: next, by: client)
        await overwrite(seconds: 3)
        let read = try #require(await readLog(from: next, by: client))
        #expect(read.first == next && read.entries.readableBytes > 0)
        _ = await readLog(from: server.applied.next, by: client)
        #expect(
            await files.run { server.core.logTerms.baseIndex == server.applied && server.log.storedBytes < 200_000 })
    }

    @Test func `log entries are retained for two minutes after the archiver has disconnected`() async throws {
        let (client, next) = (fleet.client(of: fleet[leader]), server.applied.next)
        _ = await readLog(from: next, by: client)
        fleet.close(try #require(client.link), of: fleet[leader])
        await overwrite(seconds: 1)
        await files.run(milliseconds: 110_000)
        #expect(server.core.logTerms.baseIndex == next.previous)
        #expect(await files.run(atMost: 12_000) { server.core.logTerms.baseIndex == server.applied })
    }

    @Test func `the leader stops retaining entries for an archiver that lags too far`() async throws {
        let (client, next) = (fleet.client(of: fleet[leader]), server.applied.next)
        _ = await readLog(from: next, by: client)
        #expect(await overwrite(seconds: 12) < 800_000)
        #expect(fleet[leader].events.contains(.engine(.logNotKept(server.creation.id, from: next, members: []))))
    }

    @Test func `a member that is slower than the cluster does not fill the leader's disk`() async throws {
        files.duration = { if case .writeChunk = $0.work { 20_000 } else { 0 } }
        fleet.heal()
        #expect(await overwrite(seconds: 25) < 900_000)
        #expect(server.counters.readersGivenUp > 0)
        files.duration = { _ in 0 }
        #expect(await files.run(atMost: 60_000) { fleet.server("c", on: behind)?.applied == server.applied })
    }

    @Test func `little is retained for a follower with a full disk, which logs the problem once`() async throws {
        files.disk(behind).isFull.withLock { $0 = true }
        fleet.heal()
        #expect(await overwrite(seconds: 25) < 350_000)
        #expect(fleet[behind].events.count { if case .engine(.dataDiskFull) = $0 { true } else { false } } == 1)
        files.disk(behind).isFull.withLock { $0 = false }
        #expect(await files.run(atMost: 15_000) { fleet.server("c", on: behind)?.applied == server.applied })
    }

    @Test func `a client reading a snapshot pins only the entries that the snapshot references`() async throws {
        let client = fleet.client(of: fleet[leader])
        let floor = try #require(server.log.floor)
        let name = SnapshotName(index: floor.index, term: floor.term)
        client.ask(.archive(.readSnapshot(server.uid, name, .file(offset: 0))))
        #expect(await overwrite(seconds: 10) < 600_000, "two snapshots, and what waits for a flush")
        let number = client.ask(.archive(.readSnapshot(server.uid, name, .entries(after: .zero))))
        #expect(await files.run { client.response(number) != nil })
        guard case .archive(.snapshot(let read))? = client.response(number),
            case .entries(let bytes, false) = read.content
        else {
            Issue.record("no entries: \(String(describing: client.response(number)))")
            return
        }
        #expect(bytes.readableBytes > 100_000)
    }
}
