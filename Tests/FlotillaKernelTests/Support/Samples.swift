import FlotillaWire

@testable import FlotillaStorage

/// Creates metadata of segment and snapshot files for tests that do not use a real disk.
enum Samples {
    /// Returns the metadata of a segment with the entries in `range`. No file is created.
    static func segment(of uid: ServerUID, _ range: ClosedRange<LogIndex>, number: UInt64 = 1) -> Segment {
        let count = range.upperBound - range.lowerBound + 1
        return Segment(
            uid: uid, number: number, kind: .flushed, salt: 1, first: range.lowerBound, last: range.upperBound,
            count: count, entryBytes: count * 100, fileBytes: 4_096, hiding: Segment.Hiding(from: range.lowerBound),
            termRuns: [Segment.TermRun(first: range.lowerBound, term: 1)], configurations: [], lastTime: 0,
            isReadable: true)
    }

    /// Returns the metadata of a snapshot at `index`. No file is created.
    static func snapshot(of uid: ServerUID, _ index: LogIndex, term: Term = 1) -> SnapshotFile {
        SnapshotFile(
            directory: SnapshotDirectory(path: "/servers", server: uid, cluster: .none), kind: .snapshot,
            index: index, term: term, bytes: 100, liveCount: 0)
    }
}
