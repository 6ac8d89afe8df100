import FlotillaStorage
import FlotillaWire
import Testing

@Suite struct SegmentGoldenTests {
    /// A small segment of each kind.
    enum Small: String, CaseIterable {
        case flushed, compacted, installed, thinned

        static let number: UInt64 = 7
        var golden: GoldenFile { GoldenFile("segment-\(rawValue)-1.0") }

        /// The log indexes of the entries in the segment.
        var indexes: [UInt64] {
            switch self {
            case .flushed: [1, 2, 3]
            case .compacted: [2, 5]
            case .installed: [3, 8]
            case .thinned: [4, 6]
            }
        }

        func write(on disk: SegmentDisk) async throws -> Segment? {
            let writer = SegmentWriter(disk.segments)
            switch self {
            case .flushed: return try await disk.write(1...3, term: 1, number: Self.number).first
            case .compacted:
                let live = Sample.live(indexes)
                try await disk.write(1...6, term: 1, number: 1)
                let groups = try await disk.load().set.compactionGroups(
                    through: 6, live: live, limits: SegmentLimits())
                let group = try #require(groups.first)
                return try await SegmentCompactor(disk.segments).rewrite(group, live: live, into: Self.number, salt: 3)
            case .installed:
                var sequence = writer.begin(installing: 9, term: 1, from: Self.number, salt: 4)
                for index in indexes { try await sequence.append(Sample.entryBytes(index...index, term: 1)) }
                return try await sequence.finish().first
            case .thinned:
                return try await writer.write(
                    [SegmentDisk.region(2...6, term: 1)], neededBy: Sample.live([4]), from: Self.number, salt: 5
                ).first
            }
        }
    }

    @Test(arguments: Small.allCases)
    func `a small segment is written exactly as in its golden file`(small: Small) async throws {
        let disk = try await SegmentDisk.make()
        _ = try await small.write(on: disk)
        #expect(try small.golden.holds(disk.disk.contents(disk.segments.path(Small.number))))
    }

    @Test(arguments: Small.allCases)
    func `a small segment is read correctly from its golden file`(small: Small) async throws {
        let disk = try await SegmentDisk.make()
        disk.disk.add(disk.segments.path(Small.number), try small.golden.bytes())
        let loaded = try await disk.load()
        #expect(loaded.corruptions.isEmpty)
        let segment = try await small.write(on: try await SegmentDisk.make())
        #expect(loaded.set.segments == [try #require(segment)])
        for index in small.indexes {
            let entry = Sample.entryBytes(index...index, term: 1)
            #expect(await disk.entry(LogIndex(index), loaded.set) == .entry(entry))
        }
    }
}
