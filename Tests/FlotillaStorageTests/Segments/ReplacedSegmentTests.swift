import FlotillaStorage
import FlotillaWire
import Foundation
import NIOCore
import Testing

/// Tests segments that newer segments have replaced, but whose files still exist at the next startup.
@Suite struct ReplacedSegmentTests {
    /// On a full disk, a compaction can neither sync its new segment's name nor delete the file. The next compaction
    /// rewrites fewer segments than the failed compaction did.
    @Test func `a failed compaction's leftover file does not replace segments that are still needed`() async throws {
        let disk = try await SegmentDisk.make()
        try await disk.write(1...40, term: 1, number: 1, limits: SegmentLimits(maxEntries: 10))
        var set = try await disk.load().set
        let live = LiveIndexes([2, 11, 25, 38].map { LogIndex($0) })
        let group = try #require(set.compactionGroups(through: 40, live: live).first)
        disk.disk.fail("sync directory", on: SegmentDisk.directory, errno: ENOSPC, once: true)
        disk.disk.fail("remove", on: SegmentFormat.fileName(5), errno: ENOSPC, once: true)
        await #expect(throws: StorageError.self) {
            try await SegmentCompactor(disk.segments).rewrite(group, live: live, into: 5, salt: 5)
        }
        #expect(disk.names.count == 5, "the file is still there")
        let compactor = SegmentCompactor(disk.segments, limits: SegmentLimits(maxEntries: 2))
        let segment = try #require(try await compactor.rewrite(group, live: live, into: 6, salt: 6))
        #expect(segment.kind == .compacted(replaces: 1...2))
        try await disk.segments.remove(set.add(segment))

        let next = SegmentDisk(on: disk.disk)
        let loaded = try await next.load()
        #expect(loaded.corruptions.isEmpty && loaded.set.segments == set.segments)
        for index in live.ascending {
            let entry = await next.entry(index, loaded.set)
            #expect(entry == .entry(Sample.entryBytes(index.rawValue...index.rawValue, term: 1)))
        }
        #expect(next.names.count == 3)
    }

    /// A failed compaction leaves a file that covers four segments. The next compaction rewrites only a segment in the
    /// middle, because fewer entries are needed by then.
    @Test func `a failed compaction's leftover file does not replace a later compaction's neighbours`() async throws {
        let disk = try await SegmentDisk.make()
        try await disk.write(1...40, term: 1, number: 1, limits: SegmentLimits(maxEntries: 10))
        var set = try await disk.load().set
        let kept = (Array(1...6) + Array(21...24) + Array(31...36)).map { LogIndex($0) }
        let before = LiveIndexes((kept + [11]).sorted())
        let group = try #require(set.compactionGroups(through: 40, live: before).first)
        #expect(group.segments.map(\.number) == [1, 2, 3, 4])
        disk.disk.fail("sync directory", on: SegmentDisk.directory, errno: ENOSPC, once: true)
        disk.disk.fail("remove", on: SegmentFormat.fileName(5), errno: ENOSPC, once: true)
        await #expect(throws: StorageError.self) {
            try await SegmentCompactor(disk.segments).rewrite(group, live: before, into: 5, salt: 5)
        }
        #expect(disk.names.count == 5, "the file is still there")

        let live = LiveIndexes(kept)
        let dead = set.disposable(through: 40, live: live)
        #expect(dead == [2])
        set.remove(numbers: dead)
        try await disk.segments.remove(dead)
        let next = set.compactionGroups(through: 40, live: live)
        #expect(next.map { $0.segments.map(\.number) } == [[3]])
        let last = try #require(next.first)
        let segment = try #require(
            try await SegmentCompactor(disk.segments).rewrite(last, live: live, into: 6, salt: 6))
        try await disk.segments.remove(set.add(segment))

        // Load twice, because the first load may delete files that the second load would need.
        var start = SegmentDisk(on: disk.disk)
        for _ in 1...2 {
            let loaded = try await start.load()
            #expect(loaded.corruptions.isEmpty)
            for index in kept {
                let entry = await start.entry(index, loaded.set)
                #expect(entry == .entry(Sample.entryBytes(index.rawValue...index.rawValue, term: 1)))
            }
            start = SegmentDisk(on: start.disk)
        }
    }

    /// The node stops after a repair, before it has deleted the corrupted segment.
    @Test(arguments: [false, true])
    func `a corrupted segment is ignored once a repair has replaced it`(isRefused: Bool) async throws {
        let whole = try await SegmentDisk.make()
        try await whole.write(1...30, term: 1, number: 1, limits: SegmentLimits(maxEntries: 10))
        let slice = try #require(try await whole.load().set.slice(of: 2))
        // Corrupt both the index and an entry's header, so that the index can't be rebuilt.
        let disk = whole.changed(2) { bytes in
            bytes[SegmentFormat.entriesOffset + 8] ^= 1
            bytes[bytes.count - 200] ^= 1
        }
        #expect(try await SegmentDisk(on: disk.disk).load().corruptions.map(\.kind) == [.segmentIndex])
        let order = RepairOrder(slice: slice, snapshot: nil, through: .zero, number: 9, salt: 3)
        let job = StorageJob(
            number: 1, server: SegmentDisk.uid, work: .repair(order, with: Sample.entryBytes(11...20, term: 1)))
        _ = try await StorageWorker(dataDirectory: "", files: disk.files).run(job).result.get()

        let next = SegmentDisk(on: disk.disk)
        if isRefused { next.disk.fail("read", on: SegmentFormat.fileName(2), errno: EIO) }
        let loaded = try await next.load()
        #expect(loaded.corruptions.isEmpty)
        #expect(loaded.set.segments.map(\.number) == [1, 9, 3])
        #expect(try await next.log(loaded.set) == Sample.entryBytes(1...30, term: 1).array)
        #expect(next.names.count == 3)
    }
}
