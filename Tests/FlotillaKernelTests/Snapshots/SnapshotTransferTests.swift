import FlotillaConsensus
import FlotillaMachines
import FlotillaWire
import Foundation
import NIOCore
import Synchronization
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// Tests transfers of snapshots that consist of several chunks, including slow transfers, corrupted snapshots and a
/// full disk on the receiver.
@Suite(.serialized) struct SnapshotTransferTests {
    private let fleet: KernelFleet
    private let files: FleetFiles
    private let leader: Int
    private let behind: Int
    private let source: HostedServer
    private let server: HostedServer
    private var others: [Int] { (1...3).filter { $0 != behind } }

    /// Creates a three-member cluster in which one follower is partitioned.
    init() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        files = try await FleetFiles(fleet)
        leader = try #require(fleet.leader(of: "c"))
        behind = leader % 3 + 1
        source = try #require(fleet.server("c", on: leader))
        server = try #require(fleet.server("c", on: behind))
        await files.run(milliseconds: 500)
        for other in others { fleet.cut(fleet[behind], fleet[other]) }
    }

    private func snapshot() async { for other in others { await files.snapshot(on: other) } }

    /// The follower rejects the corrupted snapshot, but cannot tell the leader why. By the time the leader has replaced
    /// the snapshot, further entries have been applied.
    @Test func `a corrupted snapshot is not resent, even if entries were applied after it`() async throws {
        for number in 0..<300 {
            let key = "key \(number) " + String(repeating: "\(number % 10)", count: 3_900)
            #expect(await files.put(key, "v"))
        }
        await snapshot()
        let corrupted = try #require(source.log.floor)
        #expect(corrupted.bytes > 600_000)
        files.change(corrupted.name, of: source.uid, on: leader) { bytes in
            guard let found = bytes.range(of: Data("key 250 ".utf8)) else {
                Issue.record("no such key")
                return
            }
            bytes[found.lowerBound + 100] ^= 1
        }
        files.duration = { if case .snapshot = $0.work { 500 } else { 0 } }
        #expect(await files.put("more", "1"))
        fleet.heal()
        let target = source.applied
        #expect(await files.run(atMost: 30_000) { server.applied >= target })
    }

    /// A follower's full disk must not cause the leader's disk to fill up.
    @Test func `the leader removes old segments even if a follower has no space for snapshots`() async throws {
        for number in 0..<5 { #expect(await files.put("k\(number)", String(repeating: "x", count: 20_000))) }
        await snapshot()
        files.disk(behind).isFull.withLock { $0 = true }
        fleet.heal()
        await files.run(milliseconds: 15_000)
        for _ in 0..<24 {
            for _ in 0..<5 { #expect(await files.put("k", String(repeating: "y", count: 20_000))) }
            await files.snapshot(on: leader)
            await files.run(milliseconds: 4_000)
        }
        #expect(source.log.segments.fileBytes < 1_000_000)
        files.disk(behind).isFull.withLock { $0 = false }
        #expect(await files.run(atMost: 60_000) { server.applied == source.applied })
    }

    /// The follower repeats its chunk request every second, and restoring its state machine takes eight seconds.
    @Test func `a follower catches up even if the first chunk of each snapshot is delayed`() async throws {
        for number in 0..<5 { #expect(await files.put("k\(number)", String(repeating: "x", count: 200_000))) }
        await snapshot()
        let isFirst: (StorageJob) -> Bool = { job in
            if case .readChunk(_, _, .file(offset: 0)) = job.work { true } else { false }
        }
        files.holds = isFirst
        files.duration = { if case .restore = $0.work { 8_000 } else { 0 } }
        fleet.heal()
        var heldSince: Instant?
        for second in 0..<60 {
            #expect(await files.put("k", "\(second)"))
            if second % 2 == 0 { await files.snapshot(on: leader) }
            for _ in 0..<10 {
                await files.run(milliseconds: 100)
                if files.heldReads > 0 { heldSince = heldSince ?? fleet.now }
                guard let since = heldSince, since + .milliseconds(4_500) <= fleet.now else { continue }
                await files.letGo()
                files.holds = isFirst
                heldSince = nil
            }
        }
        #expect(server.counters.snapshotsInstalled <= 2)
        #expect(server.applied.rawValue + 5 >= source.applied.rawValue)
    }

    @Test func `snapshot chunks are pipelined`() async throws {
        for number in 0..<40 { #expect(await files.put("k\(number)", String(repeating: "x", count: 200_000))) }
        await snapshot()
        fleet.delay = { _, _ in .milliseconds(125) }
        fleet.heal()
        #expect(await files.run { server.log.incoming != nil })
        let began = fleet.now
        #expect(await files.run(atMost: 20_000) { server.counters.snapshotsInstalled == 1 })
        #expect(fleet.now - began < .seconds(2))
        #expect(fleet[leader].sentToPeers.count { $0 == .snapshotPart } == 41)
    }

    @Test func `the unsent part of a snapshot counts towards the bytes queued for the peer`() async throws {
        // The snapshot is larger than the 8 MiB that are sent ahead.
        for number in 0..<60 { #expect(await files.put("k\(number)", String(repeating: "x", count: 200_000))) }
        await snapshot()
        fleet.delay = { _, _ in .milliseconds(50) }
        fleet.heal()
        let kernel = fleet[leader].kernel
        let peer = try #require(kernel.peersByID[fleet[behind].id])
        for range in [11_000_000...13_000_000, 3_000_000...4_000_000, 0...0] {
            #expect(await files.run { range.contains(kernel.engine.queuedBytes(for: peer)) })
        }
    }

    @Test func `a repeated request resends a chunk only if the first copy is no longer in transit`() {
        var (stream, pings) = (ChunkStream(), PingExchange())
        func request() -> Bool { stream.request(.file(offset: 0), pings) }
        #expect([request(), request()] == [true, false])
        let part = SnapshotPart(
            address: ConsensusAddress(cluster: source.clusterID, sender: source.uid, target: server.uid),
            snapshot: SnapshotName(index: 9, term: 1), position: .file(offset: 0),
            content: .file(bytes: ByteBuffer(string: "a"), length: 2))
        stream.send(part, hasEntries: false, pings)
        let ping = pings.next().ping
        #expect(!request())
        pings.received(pong: ping)
        #expect(request())
    }
}
