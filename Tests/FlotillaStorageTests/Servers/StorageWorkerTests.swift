import FlotillaWire
import NIOCore
import Synchronization
import Testing

@testable import FlotillaStorage

/// Tests the background jobs that `StorageWorker` runs on a member's files.
@Suite struct StorageWorkerTests {
    private func run(_ work: StorageJob.Work, on disk: SegmentDisk) async throws -> StorageOutcome.Value {
        let worker = StorageWorker(dataDirectory: "", files: disk.files)
        return try await worker.run(StorageJob(number: 1, server: SegmentDisk.uid, work: work)).result.get()
    }

    @Test func `a flush writes all entries if the snapshot that lists needed entries is unreadable`() async throws {
        let disk = try await SegmentDisk.make()
        var order = FlushOrder([SegmentDisk.region(6...8, term: 1)], number: 1, salt: 1)
        order.thinned = [SegmentDisk.region(1...5, term: 1)]
        let directory = SnapshotDirectory(path: SegmentDisk.directory, server: SegmentDisk.uid, cluster: .none)
        order.snapshot = SnapshotFile(
            directory: directory, kind: .snapshot, index: 5, term: 1, bytes: 100, liveCount: 1)
        guard case .flushed(let segments, let unread) = try await run(.flush(order), on: disk) else {
            Issue.record("not flushed")
            return
        }
        #expect(segments.map(\.first) == [1] && segments.map(\.last) == [8] && segments.map(\.count) == [8])
        #expect(unread != nil, "and why is told")
        #expect(try await disk.load().set.lastIndex(behind: .zero) == 8)
    }

    @Test func `the checksum of a state does not depend on how the state is divided into blocks`() async throws {
        struct Broken: Error {}
        let disk = try await SegmentDisk.make()
        func checksum(_ pieces: [String?], sessions: [String] = []) async throws -> UInt32? {
            let rest = Mutex(pieces[...])
            let state = FrozenState(
                sessions: { sessions.map { ByteBuffer(string: $0) } },
                pieces: {
                    guard let piece = rest.withLock({ $0.popFirst() }) else { return nil }
                    guard let piece else { throw Broken() }
                    return ByteBuffer(string: piece)
                })
            guard case .summedUp(let checksum, _) = try await run(.sumUp(state), on: disk) else { return nil }
            return checksum
        }
        let whole = try #require(try await checksum(["one two"], sessions: ["a"]))
        #expect(try await checksum(["one", "", " two"], sessions: ["a"]) == whole)
        #expect(try await checksum(["one two"]) != whole)
        #expect(try await checksum(["one", "two"], sessions: ["a"]) != whole)
        await #expect(throws: StorageError.self) { try await checksum(["one", nil]) }
    }

    @Test func `a look-up stops at the size limit, but not before the minimum number of entries`() async throws {
        let disk = try await SegmentDisk.make()
        // Each entry has 60 bytes.
        let segment = try await disk.write(1...10, term: 1, number: 1)[0]
        let wanted = (1...10 as ClosedRange<UInt64>).map { (index: LogIndex($0), segment: Optional(segment)) }
        for (maxBytes, least, count) in [(100, 1, 2), (100, 5, 5), (10_000, 1, 10)] {
            guard
                case .lookedUp(let entries) = try await run(
                    .lookUp(wanted, maxBytes: maxBytes, atLeast: least), on: disk)
            else {
                Issue.record("not looked up")
                return
            }
            #expect(entries.count == count && entries.allSatisfy { $0 != nil })
        }
    }

    /// Creates forty entries in four segments, and a snapshot that needs three entries of each segment. With the limit
    /// of four entries that `compact` uses, the needed entries of two segments don't fit into one segment.
    private func compaction() async throws -> (disk: SegmentDisk, order: CompactionOrder) {
        let disk = try await SegmentDisk.make()
        try await disk.write(1...40, term: 1, number: 1, limits: SegmentLimits(maxEntries: 10))
        let live = LiveIndexes([1, 2, 3, 11, 12, 13, 21, 22, 23, 31, 32, 33].map { LogIndex($0) })
        let directory = SnapshotDirectory(
            path: SegmentDisk.directory, server: SegmentDisk.uid, cluster: Sample.clusterID)
        let snapshot = try await SnapshotWriter(directory: directory, files: disk.files)
            .write(Sample.metadata(40, term: 1), kind: .snapshot, live: live, salt: 1) { nil }
        let order = CompactionOrder(
            snapshot: snapshot, segments: try await disk.load().set, through: 40, isMajor: true, salt: 1)
        return (disk, order)
    }

    private func compact(_ order: CompactionOrder, on disk: SegmentDisk) async throws -> CompactionOutcome {
        let worker = StorageWorker(dataDirectory: "", limits: SegmentLimits(maxEntries: 4), files: disk.files)
        let job = StorageJob(number: 1, server: SegmentDisk.uid, work: .compact(order))
        guard case .compacted(let outcome) = try await worker.run(job).result.get() else {
            throw StorageError(.gone, "not compacted")
        }
        return outcome
    }

    @Test func `a compaction stops at its byte limit and reports that work remains`() async throws {
        var (disk, order) = try await compaction()
        for (maxBytes, replaced) in [(1, [1]), (1 << 20, [1, 2, 3, 4])] as [(Int, [UInt64])] {
            order.maxBytes = maxBytes
            let outcome = try await compact(order, on: disk)
            #expect(outcome.needless == replaced && outcome.written.count == replaced.count)
            #expect(outcome.isUnfinished == (replaced.count < 4))
        }
    }

    /// Three of the segment's four entries are still needed, so only the size of the fourth entry decides whether the
    /// segment is rewritten.
    @Test(arguments: [(dead: 5_000, isRewritten: true), (dead: 20, isRewritten: false)])
    func `a segment is rewritten based on its unneeded bytes`(dead: Int, isRewritten: Bool) async throws {
        var (disk, order) = try await compaction()
        let regions = [SegmentDisk.region(41...43, term: 1), SegmentDisk.region(44...44, term: 1, body: dead)]
        _ = try await SegmentWriter(disk.segments).write(regions, from: 5, salt: 5)
        order.snapshot = try await SnapshotWriter(directory: order.snapshot.directory, files: disk.files)
            .write(Sample.metadata(44, term: 1), kind: .snapshot, live: LiveIndexes([41, 42, 43]), salt: 1) { nil }
        (order.segments, order.through) = (try await disk.load().set, 44)
        #expect(try await compact(order, on: disk).written.map(\.count) == (isRewritten ? [3] : []))
    }

    @Test func `a compaction keeps the entries needed by an older snapshot that is being read`() async throws {
        var (disk, order) = try await compaction()
        order.pinned = [order.snapshot]
        order.snapshot = try await SnapshotWriter(directory: order.snapshot.directory, files: disk.files)
            .write(Sample.metadata(41, term: 1), kind: .snapshot, live: LiveIndexes([40]), salt: 1) { nil }
        #expect(try await compact(order, on: disk).written.map(\.count) == [3, 3, 3, 4])
    }

    @Test func `a compaction skips a corrupted segment and merges the other segments`() async throws {
        let (whole, order) = try await compaction()
        let disk = whole.changed(2) { $0[4_096 + 50] ^= 1 }
        let worker = StorageWorker(dataDirectory: "", files: disk.files)
        let outcome = try await worker.compact(order, of: SegmentDisk.uid, SegmentLimits())
        #expect(outcome.needless == [1, 3, 4] && outcome.failure?.code == .corrupt)
    }

    @Test func `a compaction writes nothing if a previously unreadable segment is still corrupted`() async throws {
        var (whole, order) = try await compaction()
        let disk = whole.changed(1) { $0[4_096 + 50] ^= 1 }
        disk.disk.fail("open", on: ".tmp", errno: 28)
        (order.suspect, order.through) = (1, 10)
        #expect(try await compact(order, on: disk).failure?.code == .corrupt)
    }

    @Test func `a corrupted segment does not prevent later segments from being compacted`() async throws {
        let (whole, order) = try await compaction()
        let disk = whole.changed(2) { $0[SegmentFormat.entriesOffset + 50] ^= 1 }
        let outcome = try await compact(order, on: disk)
        #expect(outcome.needless == [1, 3, 4] && outcome.written.count == 3)
        #expect(outcome.failure?.corruptions.map(\.entries) == [11...11])
    }

    @Test func `a compaction stops when the disk is full`() async throws {
        let (disk, order) = try await compaction()
        disk.disk.fail("write", on: ".tmp", errno: 28, once: true)
        let outcome = try await compact(order, on: disk)
        #expect(outcome.needless.isEmpty && outcome.failure?.cause?.isOutOfSpace == true)
    }

    /// The node needs the write error, because it exits after error 5 (`EIO`) and retries after error 28 (`ENOSPC`).
    @Test(arguments: [5, 28] as [Int32]) func `a write error is reported in preference to earlier corruption`(
        errno: Int32
    ) async throws {
        let (whole, order) = try await compaction()
        let disk = whole.changed(1) { $0[SegmentFormat.entriesOffset + 50] ^= 1 }
        disk.disk.fail("write", on: ".tmp", errno: errno, once: true)
        let outcome = try await compact(order, on: disk)
        #expect(outcome.needless.isEmpty && outcome.failure?.cause?.errno == errno)
    }
}
