import FlotillaWire
import Foundation
import NIOCore
import Testing

@testable import FlotillaStorage

@Suite struct SegmentReaderTests {
    private func manySegments() async throws -> (SegmentDisk, SegmentSet) {
        let disk = try await SegmentDisk.make()
        try await disk.write(1...100, term: 1, number: 1, limits: SegmentLimits(maxEntries: 5))
        return (disk, try await disk.load().set)
    }

    @Test func `the reader never keeps more files open than its limit`() async throws {
        let (disk, set) = try await manySegments()
        let small = SegmentDisk(on: disk.disk, openFiles: 3)
        for round in 0..<3 as Range<UInt64> {
            for index in 1...100 as ClosedRange<UInt64> {
                let place = (index &* 37 &+ round) % 100 + 1
                #expect(
                    await small.entry(LogIndex(place), set) == .entry(Sample.entryBytes(place...place, term: 1)))
                #expect(small.reader.openFiles <= 3)
            }
        }
        #expect(try await small.log(set) == Sample.entryBytes(1...100, term: 1).array)
        await small.reader.forget(SegmentDisk.uid)
        #expect(small.reader.openFiles == 0)
    }

    /// Creates three segments whose indexes are too large for the reader's cache, and reads each segment once so that
    /// only its `SegmentOutline` is cached.
    private func outlined(openFiles: Int = 64) async throws -> (SegmentDisk, SegmentSet) {
        let disk = try await SegmentDisk.make()
        try await disk.write(1...1_800, term: 1, number: 1, limits: SegmentLimits(maxEntries: 600))
        let set = try await disk.load().set
        let small = SegmentDisk(on: disk.disk, openFiles: openFiles, indexBytes: 10_000)
        for index in [1, 601, 1_201] as [LogIndex] { _ = await small.entry(index, set) }
        return (small, set)
    }

    @Test(arguments: [1, 64])
    func `entries are found when a segment's index is too large to cache`(openFiles: Int) async throws {
        let (disk, set) = try await outlined(openFiles: openFiles)
        for step in 0..<1_800 as Range<UInt64> {
            let index = step * 601 % 1_800 + 1
            #expect(await disk.entry(LogIndex(index), set) == .entry(Sample.entryBytes(index...index, term: 1)))
        }
        #expect(try await disk.log(set) == Sample.entryBytes(1...1_800, term: 1).array)
        #expect((1...10_000).contains(disk.reader.indexBytes))
        await disk.reader.forget(SegmentDisk.uid)
        #expect(disk.reader.indexBytes == 0)
    }

    @Test(arguments: [10_000, 1 << 20])
    func `nearby entries share a read, which ends before a corrupted entry`(indexBytes: Int) async throws {
        let written = try await SegmentDisk.make()
        try await written.write(1...600, term: 1, number: 1)
        let segment = try #require(try await written.load().set.lookUp(1))
        let disk = SegmentDisk(on: written.disk, indexBytes: indexBytes)
        func check(_ asked: [UInt64], finds found: [UInt64]) async throws {
            let entries = try await disk.reader.entries(at: asked.map { LogIndex($0) }, in: segment)
            #expect(entries == found.map { Sample.entryBytes($0...$0, term: 1) })
        }
        try await check([3, 4, 9, 300], finds: [3, 4, 9])
        try await check([250, 260, 255], finds: [250, 260])
        try await check([599, 600, 601], finds: [599, 600])
        try await check([601], finds: [])
        let offset = SegmentFormat.entriesOffset + Sample.entryBytes(1...6, term: 1).readableBytes - 1
        disk.disk.change(disk.segments.path(1)) { $0[offset] ^= 1 }
        try await check([3, 4, 9], finds: [3, 4])
        await #expect(throws: SegmentReadError.self) { try await check([6, 7], finds: []) }
    }

    @Test func `a segment index that was verified once is not read in full again`() async throws {
        let (disk, set) = try await outlined(openFiles: 1)
        // Corrupt the end of the index and the first entry's header, so that a full verification of the file would
        // fail.
        disk.disk.change(disk.segments.path(1)) { bytes in
            bytes.removeLast(1_000)
            bytes[SegmentFormat.entriesOffset + 8] ^= 1
        }
        #expect(await disk.entry(200, set) == .entry(Sample.entryBytes(200...200, term: 1)))
    }

    @Test func `an index record that is corrupted after verification is detected and rebuilt`() async throws {
        let (disk, set) = try await outlined()
        let segment = try #require(set.lookUp(200))
        // Corrupt the offset field in the index record of entry 200.
        disk.disk.change(disk.segments.path(1)) {
            $0[SegmentFormat.entriesOffset + segment.entryBytes + 24 + 199 * 20 + 8] ^= 4
        }
        #expect(await disk.entry(200, set) == .entry(Sample.entryBytes(200...200, term: 1)))
    }

    @Test func `a partly loaded index tells which entries a segment with gaps contains`() async throws {
        let disk = try await SegmentDisk.make()
        let live = (1...500).map { LogIndex(UInt64($0) * 3) }
        let written = try await SegmentWriter(disk.segments).write(
            [SegmentDisk.region(1...1_500, term: 1)], neededBy: LiveIndexes(live), from: 1, salt: 1)
        let small = SegmentDisk(on: disk.disk, indexBytes: 4_000)
        for index in 1...1_501 as ClosedRange<UInt64> {
            let expected: SegmentEntry = index % 3 == 0 ? .entry(Sample.entryBytes(index...index, term: 1)) : .missing
            #expect(await small.reader.entry(at: LogIndex(index), in: written[0]) == expected)
        }
    }

    @Test func `a recently used segment file stays open while other files are evicted`() async throws {
        let (disk, set) = try await manySegments()
        let small = SegmentDisk(on: disk.disk, openFiles: 2)
        for index in [1, 6, 1, 11, 1, 16, 1] as [LogIndex] { _ = await small.entry(index, set) }
        // Delete both files. The first segment can still be read, which shows that its file stayed open.
        small.disk.move(small.segments.path(1), to: nil)
        small.disk.move(small.segments.path(2), to: nil)
        #expect(await small.entry(2, set) == .entry(Sample.entryBytes(2...2, term: 1)))
        let second = try #require(set.lookUp(6))
        #expect(await small.entry(6, set) == .unreadable(.removed(second)))
    }

    @Test func `concurrent jobs read correct entries through one reader`() async throws {
        let (disk, set) = try await manySegments()
        let small = SegmentDisk(on: disk.disk, openFiles: 2)
        await withTaskGroup(of: Bool.self) { group in
            for job in 0..<8 as Range<UInt64> {
                group.addTask {
                    for step in 0..<60 as Range<UInt64> {
                        let index = (step &* 13 &+ job &* 7) % 100 + 1
                        if step % 20 == 19 { await small.reader.forget(SegmentDisk.uid, numbers: [index % 20 + 1]) }
                        let entry = await small.entry(LogIndex(index), set)
                        if entry != .entry(Sample.entryBytes(index...index, term: 1)) { return false }
                    }
                    return true
                }
            }
            for await isRight in group { #expect(isRight) }
        }
        #expect(small.reader.openFiles <= 2)
    }

    @Test func `a failed read is reported with the entry's index and term`() async throws {
        let (disk, set) = try await manySegments()
        _ = await disk.entry(1, set)
        disk.disk.fail("read", on: ".seg", errno: EIO)
        guard case .unreadable(.failed(let error, let identity)) = await disk.entry(3, set) else {
            Issue.record("an entry in spite of a read error")
            return
        }
        #expect(error.cause?.errno == EIO && identity?.index == 3 && identity?.term == 1)
        guard case .unreadable(.failed(_, nil)) = await disk.entry(50, set) else {
            Issue.record("an entry of a segment that can't be opened")
            return
        }
        disk.disk.heal()
        #expect(await disk.entry(50, set) == .entry(Sample.entryBytes(50...50, term: 1)))
        disk.disk.fail("read", on: ".seg", errno: EIO, once: true)
        #expect(try await disk.load().corruptions.isEmpty, "it is tried again")
    }

    @Test func `a different segment file with the same number is rejected`() async throws {
        let disk = try await SegmentDisk.make()
        let old = try #require(try await disk.write(1...5, term: 1, number: 1).first)
        try await disk.segments.remove([1])
        let new = try await SegmentWriter(disk.segments).write(
            [SegmentDisk.region(1...5, term: 2)], from: 1, salt: 0xabc)
        #expect(await disk.reader.entry(at: 2, in: old) == .unreadable(.removed(old)))
        #expect(await disk.reader.entry(at: 2, in: new[0]) == .entry(Sample.entryBytes(2...2, term: 2)))
    }
}
