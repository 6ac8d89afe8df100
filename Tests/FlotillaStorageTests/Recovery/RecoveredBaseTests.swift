import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

/// Recovery of the write-ahead log on top of segments and snapshots.
@Suite struct RecoveredBaseTests {
    private func base(
        snapshot: SnapshotName = SnapshotName(index: .zero, term: .zero), through last: LogIndex,
        _ runs: [(first: LogIndex, term: Term)] = []
    ) -> [ServerUID: RecoveredBase] {
        var base = RecoveredBase()
        base.snapshot = snapshot
        base.lastIndex = last
        base.termRuns = runs
        return [Sample.uid(1): base]
    }

    private func read(
        _ bases: [ServerUID: RecoveredBase], _ records: WALRecord...
    ) async throws -> RecoveredServer {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)))
        for record in records { await log.write(record) }
        return try #require(try await recover(log.disk, bases: bases).node.servers.first)
    }

    private func runs(_ server: RecoveredServer) -> [UInt64] {
        server.termRuns.flatMap { [$0.first.rawValue, $0.term.rawValue] }
    }

    @Test func entriesThatAreInSegmentsAreNotTakenIntoMemoryAgain() async throws {
        let bases = base(through: 10, [(1, 1), (6, 2)])
        let server = try await read(bases, Sample.entries(1, 1...5, term: 1), Sample.entries(1, 6...12, term: 2))
        #expect(server.table.firstIndex == 11 && server.table.lastIndex == 12)
        #expect(runs(server) == [1, 1, 6, 2])
        let same = try await read(bases, Sample.entries(1, 3...5, term: 1))
        #expect(same.table.isEmpty && same.table.lastIndex == 10, "an old record shortens nothing")
    }

    @Test func `replayed entries with a different term replace the entries in segments`() async throws {
        let bases = base(through: 10, [(1, 1), (6, 2)])
        let server = try await read(bases, Sample.entries(1, 8...9, term: 3))
        #expect(server.table.firstIndex == 8 && server.table.lastIndex == 9)
        #expect(runs(server) == [1, 1, 6, 2, 8, 3])
        let partly = try await read(bases, Sample.entries(1, 4...5, term: 1), Sample.entries(1, 6...7, term: 1))
        #expect(partly.table.firstIndex == 6 && runs(partly) == [1, 1])
    }

    @Test func `a truncation hides entries in segments`() async throws {
        let bases = base(through: 10, [(1, 1), (6, 2)])
        let server = try await read(bases, .truncated(Sample.uid(1), from: 5))
        #expect(server.table.isEmpty && server.table.lastIndex == 4 && runs(server) == [1, 1])
        let again = try await read(bases, .truncated(Sample.uid(1), from: 5), Sample.entries(1, 5...6, term: 3))
        #expect(again.table.firstIndex == 5 && runs(again) == [1, 1, 5, 3])
    }

    @Test func `entries that a snapshot covers are skipped, even in the middle of a record`() async throws {
        let bases = base(snapshot: SnapshotName(index: 20, term: 2), through: 20)
        let server = try await read(
            bases, Sample.entries(1, 4...9, term: 1), Sample.entries(1, 15...23, term: 2),
            .lastApplied(Sample.uid(1), 22))
        #expect(server.snapshot.index == 20)
        #expect(server.table.firstIndex == 21 && server.table.lastIndex == 23)
        #expect(runs(server) == [21, 2] && server.lastApplied == 22)
    }

    @Test func `a Raft log that conflicts with the snapshot is dropped completely`() async throws {
        let bases = base(snapshot: SnapshotName(index: 20, term: 5), through: 20)
        let superseded = try await read(
            bases, Sample.entries(1, 15...23, term: 2), Sample.entries(1, 24...25, term: 2))
        #expect(superseded.table.isEmpty && superseded.table.lastIndex == 20 && runs(superseded).isEmpty)
        let installed = try await read(
            bases, Sample.entries(1, 15...23, term: 2), .truncated(Sample.uid(1), from: 21),
            .snapshotFloor(Sample.uid(1), 20, 5), Sample.entries(1, 21...22, term: 6))
        #expect(installed.table.firstIndex == 21 && installed.table.lastIndex == 22 && runs(installed) == [21, 6])
    }

    /// The segments that were received with the snapshot hide the old log's entry at the snapshot's last index. Only
    /// the term of the next entry can then show that the snapshot replaced the log, and that the log must not be
    /// continued.
    @Test func `a replaced Raft log is recognised by the term of the entry after the snapshot`() async throws {
        let older = base(snapshot: SnapshotName(index: 20, term: 5), through: 22, [(21, 4)])
        let superseded = try await read(older, Sample.entries(1, 23...24, term: 4))
        #expect(superseded.table.isEmpty && superseded.table.lastIndex == 20 && runs(superseded).isEmpty)
        let newer = base(snapshot: SnapshotName(index: 20, term: 5), through: 22, [(21, 5)])
        let kept = try await read(newer, Sample.entries(1, 23...24, term: 6))
        #expect(kept.table.lastIndex == 24 && runs(kept) == [21, 5, 23, 6])
    }

    /// The Raft log was truncated, the snapshot covers all entries that replaced the truncated entries, and a segment
    /// still contains the truncated entries.
    @Test func `entries after the snapshot with a lower term than the snapshot are dropped`() async throws {
        let bases = base(snapshot: SnapshotName(index: 97, term: 6), through: 100, [(98, 5)])
        let server = try await read(bases, .snapshotFloor(Sample.uid(1), 97, 6))
        #expect(server.table.isEmpty && server.table.lastIndex == 97 && runs(server).isEmpty)
    }

    @Test func `entries covered by the snapshot stay in memory until they are in segments`() async throws {
        let bases = base(snapshot: SnapshotName(index: 20, term: 2), through: 12)
        let server = try await read(
            bases, Sample.entries(1, 8...15, term: 2), Sample.entries(1, 16...23, term: 2),
            .snapshotFloor(Sample.uid(1), 20, 2))
        #expect(server.table.firstIndex == 13 && server.table.lastIndex == 23)
        let rewritten = try await read(
            bases, Sample.entries(1, 13...22, term: 1), Sample.entries(1, 15...21, term: 2))
        #expect(
            rewritten.table.firstIndex == 13 && rewritten.table.lastIndex == 21, "the last record of an entry counts")
        let later = try await read(
            base(snapshot: SnapshotName(index: 20, term: 2), through: 0), Sample.entries(1, 18...23, term: 2))
        #expect(later.table.firstIndex == 18 && later.table.lastIndex == 23)
    }

    @Test func `entries that were rewritten to a newer file fill the gap before later entries`() async throws {
        for snapshot in [0, 14] as [UInt64] {
            let name = SnapshotName(index: LogIndex(snapshot), term: snapshot == 0 ? 0 : 1)
            let server = try await read(
                base(snapshot: name, through: 10), Sample.entries(1, 13...14, term: 1),
                Sample.entries(1, 11...15, term: 1))
            #expect(server.table.firstIndex == 11 && server.table.lastIndex == 15)
            #expect(runs(server) == [11, 1])
        }
    }

    @Test func `entries that a snapshot covers are kept if they follow its snapshotFloor record`() async throws {
        let server = try await read(
            base(snapshot: SnapshotName(index: 14, term: 1), through: 0), .snapshotFloor(Sample.uid(1), 14, 1),
            Sample.entries(1, 1...9, term: 1), Sample.entries(1, 10...15, term: 1))
        #expect(server.table.firstIndex == 1 && server.table.lastIndex == 15)
        #expect(runs(server) == [1, 1])
    }

    /// Before an old write-ahead log file is released, a member's few remaining entries are rewritten to the current
    /// file. A new file may begin in the middle of the rewrite, and its checkpoint repeats the `snapshotFloor` record
    /// of a snapshot that needs some of these entries.
    @Test func `rewritten entries are kept if a snapshotFloor record is between them`()
        async throws
    {
        let server = try await read(
            base(snapshot: SnapshotName(index: 14, term: 1), through: 0), Sample.entries(1, 1...9, term: 1),
            .snapshotFloor(Sample.uid(1), 14, 1), Sample.entries(1, 10...15, term: 1))
        #expect(server.table.firstIndex == 1 && server.table.lastIndex == 15)
        #expect(runs(server) == [1, 1])
        #expect((1...15).allSatisfy { server.table.entry(at: LogIndex($0)) != nil })
        // Repeat the test with another `snapshotFloor` record before the entries, as in the checkpoint of the oldest
        // remaining file.
        let later = try await read(
            base(snapshot: SnapshotName(index: 14, term: 1), through: 0), .snapshotFloor(Sample.uid(1), 14, 1),
            Sample.entries(1, 5...9, term: 1), .snapshotFloor(Sample.uid(1), 14, 1), Sample.entries(1, 10...15, term: 1)
        )
        #expect(later.table.firstIndex == 5 && later.table.lastIndex == 15)
        #expect((5...15).allSatisfy { later.table.entry(at: LogIndex($0)) != nil })
    }

    @Test func `replayed entries that are older than the segments are replaced by later records`() async throws {
        let server = try await read(
            base(through: 50, [(1, 1), (28, 3)]), Sample.entries(1, 32...33, term: 1),
            .truncated(Sample.uid(1), from: 28), Sample.entries(1, 28...40, term: 3),
            Sample.entries(1, 41...52, term: 3))
        #expect(server.table.firstIndex == 28 && server.table.lastIndex == 52)
        #expect(runs(server) == [1, 1, 28, 3])
    }

    @Test func `outdated entries in segments are replaced by rewritten entries from the log`() async throws {
        let server = try await read(
            base(through: 50, [(1, 1), (26, 4), (31, 5)]), Sample.entries(1, 40...43, term: 4),
            Sample.entries(1, 31...39, term: 4), Sample.entries(1, 40...44, term: 4))
        #expect(server.table.firstIndex == 31 && server.table.lastIndex == 44)
        #expect(runs(server) == [1, 1, 26, 4])
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)), Sample.entries(1, 40...43, term: 4))
        let bases = base(through: 50, [(1, 1), (26, 4), (31, 5)])
        let found = try await recover(log.disk, bases: bases).node
        #expect(
            found.servers.isEmpty && found.lost.first?.corruption?.entries == 31...39, "without that they are missing")
    }

    @Test func `an interrupted rewrite of entries does not truncate the later entries`() async throws {
        for end in [2, 5] as [UInt64] {
            let server = try await read(
                base(through: 0), Sample.entries(1, 1...5, term: 1), Sample.entries(1, 6...12, term: 2),
                Sample.entries(1, 1...end, term: 1))
            #expect(server.table.firstIndex == 1 && server.table.lastIndex == 12)
            #expect(runs(server) == [1, 1, 6, 2])
        }
        let more = try await read(
            base(through: 0), Sample.entries(1, 1...5, term: 1), Sample.entries(1, 6...12, term: 2),
            Sample.entries(1, 1...5, term: 1), Sample.entries(1, 6...9, term: 2), Sample.entries(1, 10...15, term: 2))
        #expect(more.table.lastIndex == 15 && runs(more) == [1, 1, 6, 2])
        // Entries with a different term are not a rewrite, so they truncate all later entries.
        let other = try await read(
            base(through: 0), Sample.entries(1, 1...12, term: 1), Sample.entries(1, 4...6, term: 2))
        #expect(other.table.lastIndex == 6 && runs(other) == [1, 1, 4, 2])
    }

    /// A crash interrupted the rewrite before the later entries were copied. The file that originally held the first
    /// entries was deleted, because a snapshot covers those entries.
    @Test func `entries that are rewritten before a gap don't truncate the entries after the gap`() async throws {
        let bases = base(snapshot: SnapshotName(index: 5, term: 1), through: 0)
        for end in [1, 2, 4] as [UInt64] {
            let server = try await read(
                bases, Sample.entries(1, 3...11, term: 1), Sample.entries(1, 1...end, term: 1),
                Sample.entries(1, 12...13, term: 2))
            // Only `end == 1` leaves a gap, which the snapshot covers.
            let first: UInt64 = end == 1 ? 3 : 1
            #expect(server.table.firstIndex == LogIndex(first) && server.table.lastIndex == 13)
            #expect((3...13).allSatisfy { server.table.entry(at: LogIndex($0)) != nil })
            #expect(runs(server) == [first, 1, 12, 2])
        }
        // In contrast, entries from another leader's term replace all later entries.
        for end in [2, 3] as [UInt64] {
            let other = try await read(
                base(through: 0), Sample.entries(1, 3...11, term: 1), Sample.entries(1, 1...end, term: 2))
            #expect(other.table.lastIndex == LogIndex(end) && runs(other) == [1, 2])
        }
    }

    @Test func `a configuration after a gap is kept when earlier entries fill the gap`() async throws {
        var body = ByteBuffer()
        Sample.configuration(2).encode(into: &body)
        let configuration = WALRecord.entries(
            EntriesRecord(
                uid: Sample.uid(1), epoch: LogEpoch(0), first: 7, count: 1, lastTerm: 1,
                bytes: Sample.entry(7, term: 1, body: body, kind: .configuration)))
        let server = try await read(
            base(snapshot: SnapshotName(index: 5, term: 1), through: 0), Sample.entries(1, 3...6, term: 1),
            configuration, Sample.entries(1, 1...2, term: 1))
        #expect(server.configurations.map(\.index) == [0, 7])
    }

    @Test func `a rewrite of only some of the entries that a snapshot covers is accepted`() async throws {
        let server = try await read(
            base(snapshot: SnapshotName(index: 14, term: 1), through: 3), .snapshotFloor(Sample.uid(1), 14, 1),
            Sample.entries(1, 9...15, term: 1))
        #expect(server.table.firstIndex == 9 && server.table.lastIndex == 15)
        #expect(runs(server) == [9, 1])
    }

    @Test func `a truncation before a later snapshot does not remove entries after the snapshot`() async throws {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)), Sample.entries(1, 1...9, term: 1))
        await log.write(
            .truncated(Sample.uid(1), from: 5), .snapshotFloor(Sample.uid(1), 12, 2),
            Sample.entries(1, 13...13, term: 2))
        var index: UInt64 = 14
        while log.log.status.files < 4 {
            await log.write(Sample.entries(1, index...index, term: 2, body: 4_000))
            index += 1
        }
        // Release the first file, so that recovery sees the truncation only in a checkpoint. The entries are treated as
        // being in segments.
        log.log.append([.filesReleased(oldest: 2)])
        await log.settle()
        var all = RecoveredBase()
        all.snapshot = SnapshotName(index: 12, term: 2)
        all.lastIndex = LogIndex(index - 1)
        all.termRuns = [(13, 2)]
        let server = try #require(try await recover(log.disk, bases: [Sample.uid(1): all]).node.servers.first)
        #expect(server.table.lastIndex == LogIndex(index - 1))
    }

    @Test func entriesThatLeaveAGapBehindTheBaseAreCorruption() async throws {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)), Sample.entries(1, 12...13, term: 1))
        let found = try await recover(log.disk, bases: base(through: 10, [(1, 1)])).node
        #expect(found.servers.isEmpty)
        #expect(found.lost.first?.corruption?.kind == .gap && found.lost.first?.corruption?.entries == 11...11)
    }
}
