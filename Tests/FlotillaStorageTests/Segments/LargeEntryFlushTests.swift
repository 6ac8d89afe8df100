import FlotillaStorage
import FlotillaWire
import Testing

/// Each write of a flush waits for one batch of the write-ahead log. With short writes, a flush of large entries would
/// therefore fall further and further behind the log.
@Suite struct LargeEntryFlushTests {
    @Test(arguments: [false, true])
    func `large entries are flushed in long writes, whether or not a snapshot covers them`(isCovered: Bool) async throws
    {
        let disk = try await SegmentDisk.make()
        let (writer, regions) = (SegmentWriter(disk.segments), [SegmentDisk.region(1...8, term: 1, body: 300_000)])
        let segments =
            try await isCovered
            ? writer.write(regions, neededBy: Sample.live(Array(1...8)), from: 1, salt: 1)
            : writer.write(regions, from: 1, salt: 1)
        #expect(disk.disk.journal.count { $0.hasPrefix("write ") && $0.hasSuffix(" \(1 << 20)") } == 2)
        let entry = await disk.reader.entry(at: 5, in: segments[0])
        #expect(entry == .entry(Sample.entryBytes(5...5, term: 1, body: 300_000)))
    }
}
