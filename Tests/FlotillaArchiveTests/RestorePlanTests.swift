import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaArchive

@Suite struct RestorePlanTests {
    private func shelf() throws -> Shelf {
        let shelf = try Shelf()
        for index in [10, 20, 30] as [LogIndex] { try shelf.add(index) }
        try shelf.addLog(11...25)
        try shelf.addLog(26...35)
        return shelf
    }

    private func refusal(_ body: () throws -> RestorePlan) -> String {
        do {
            _ = try body()
            return ""
        } catch { return "\(error)" }
    }

    @Test func `a plan starts from the newest snapshot at or before the target`() throws {
        let shelf = try shelf()
        func base(_ target: RestoreTarget) throws -> Int64 {
            try RestorePlan(shelf.database, snapshot: nil, of: "kv", to: target).snapshot.logIndex
        }
        #expect(try base(.snapshot) == 30)
        for (target, index) in [
            (.index(30), 30), (.index(29), 20), (.index(10), 10), (.time(20_000_000_000), 20),
            (.time(19_999_999_999), 10),
        ] as [(RestoreTarget, Int64)] { #expect(try base(target) == index, "\(target)") }
        #expect(
            refusal { try RestorePlan(shelf.database, snapshot: nil, of: "kv", to: .index(9)) }
                .contains("from entry 10 of 1970-01-01T00:00:10.000Z on, and nothing earlier"))
        #expect(refusal { try RestorePlan(shelf.database, snapshot: 3, of: nil, to: .index(20)) }.contains("is later"))
        #expect(refusal { try RestorePlan(shelf.database, snapshot: nil, of: "none", to: .snapshot) }.contains("none"))
        #expect(try RestorePlan(shelf.database, snapshot: 1, of: nil, to: .snapshot).logs.isEmpty)
    }

    @Test func `a plan includes the log through its target, or reports the missing entries`() throws {
        let shelf = try shelf()
        let plan = try RestorePlan(shelf.database, snapshot: 1, of: nil, to: .index(24))
        #expect(plan.logs.map(\.firstIndex) == [11])
        #expect(try RestorePlan(shelf.database, snapshot: 1, of: nil, to: .index(26)).logs.count == 2)
        #expect(try RestorePlan(shelf.database, snapshot: 1, of: nil, to: .time(.max)).logs.count == 2)
        #expect(
            refusal { try RestorePlan(shelf.database, snapshot: 3, of: nil, to: .index(40)) }
                .contains("entries after 35 up to 40 of kv are not in the archive"))
        try shelf.addLog(38...40)
        #expect(
            refusal { try RestorePlan(shelf.database, snapshot: 3, of: nil, to: .index(40)) }
                .contains("entries after 35 up to 38 of kv are not in the archive"))
    }

    @Test func `a restore time is rejected if entries up to that time may be missing`() throws {
        let shelf = try Shelf()
        try shelf.add(10)
        try shelf.addLog(11...25)
        func refusal(_ milliseconds: UInt64) -> String {
            self.refusal { try RestorePlan(shelf.database, snapshot: 1, of: nil, to: .time(milliseconds * 1_000_000)) }
        }
        #expect(refusal(30_500).contains("the archive covers kv until 1970-01-01T00:00:25.000Z"))
        try shelf.cover(25, until: 28)
        #expect(refusal(28_000) == "", "the cluster was quiet until then")
        #expect(refusal(28_001).contains("until 1970-01-01T00:00:28.000Z, and later entries may be missing"))
        try shelf.cover(20, until: 29, term: 4)
        #expect(refusal(28_000) != "", "that is another history")
        try shelf.cover(50, until: 60)
        try shelf.add(50)
        #expect(refusal(30_500).contains("entries after 25 up to 50 of kv are not in the archive, and some may be"))
        #expect(refusal(30_500).contains("So far the archive covers kv until 1970-01-01T00:00:25.000Z"))
        #expect(refusal(24_500) == "", "what is missing is later")
        #expect(refusal(50_500).hasSuffix("entries after 25 up to 50 of kv are not in the archive"))
        try shelf.addLog(40...45)
        #expect(refusal(25_500).contains("entries after 25 up to 40"))
        #expect(!refusal(25_500).contains("So far"), "the log goes on after the gap")
        #expect(refusal(41_500).contains("entries after 25 up to 40"))
    }

    @Test func `a restore time between two consecutive entries is accepted`() throws {
        let shelf = try Shelf()
        try shelf.add(10)
        try shelf.add(11)
        #expect(
            try RestorePlan(shelf.database, snapshot: nil, of: "kv", to: .time(10_500_000_000)).snapshot.logIndex == 10)
        try shelf.addLog(12...15)
        try shelf.addLog(16...18)
        #expect(try RestorePlan(shelf.database, snapshot: 2, of: nil, to: .time(15_500_000_000)).logs.count == 1)
    }

    @Test func `two clusters with the same name are distinguished by ID or snapshot number`() throws {
        let shelf = try shelf()
        try shelf.add(5, of: ClusterID(high: 9, low: 9))
        #expect(
            refusal { try RestorePlan(shelf.database, snapshot: nil, of: "kv", to: .snapshot) }.contains("2 clusters"))
        #expect(try RestorePlan(shelf.database, snapshot: 4, of: nil, to: .snapshot).snapshot.logIndex == 5)
        let identity = ClusterID(high: 9, low: 9).description
        #expect(refusal { try RestorePlan(shelf.database, snapshot: nil, of: "kv", to: .snapshot) }.contains(identity))
        let plan = try RestorePlan(shelf.database, snapshot: nil, of: "kv", identity: identity, to: .latest)
        #expect(plan.snapshot.logIndex == 5 && plan.logs.isEmpty)
        for (name, id) in [("other", nil), ("kv", identity)] {
            let refused = refusal {
                try RestorePlan(shelf.database, snapshot: 1, of: name, identity: id, to: .snapshot)
            }
            #expect(refused.contains("is not of the cluster that --from or --id names"))
        }
    }
}

@Suite struct LogRewriterTests {
    private func rewriter(to target: RestoreTarget) -> LogRewriter {
        LogRewriter(after: (10, 3, 10_000_000_000), version: 1, to: target)
    }

    private func kinds(_ bytes: ByteBuffer) throws -> [(UInt64, EntryKind)] {
        var rest = bytes
        var kinds: [(UInt64, EntryKind)] = []
        while let (header, _) = try EntryReading.next(&rest, "") { kinds.append((header.index.rawValue, header.kind)) }
        return kinds
    }

    private func version(_ number: UInt32) -> ByteBuffer {
        var body = ByteBuffer()
        body.writeInteger(number, endianness: .little)
        return body
    }

    @Test func `membership changes become no-op entries with the current state machine version`() throws {
        var rewriter = rewriter(to: .time(.max))
        let old = Shelf.entries([
            (11, .command, ByteBuffer(string: "a")), (12, .configuration, ByteBuffer(string: "whoever")),
            (13, .noop, version(4)), (14, .configuration, ByteBuffer(string: "whoever")),
        ])
        let new = try rewriter.rewrite(old)
        #expect(try kinds(new).map(\.1) == [.command, .noop, .noop, .noop])
        var rest = new
        var versions: [UInt32?] = []
        while let (_, bytes) = try EntryReading.next(&rest, "") {
            versions.append(bytes.getInteger(at: bytes.readerIndex + EntryHeader.byteCount, endianness: .little))
        }
        #expect(versions.suffix(3) == [1, 4, 4] && rewriter.last.index == 14)
    }

    @Test func `rewriting stops at the target, or before the entry that deletes the cluster`() throws {
        let old = Shelf.entries((9...16).map { (LogIndex($0), .command, ByteBuffer(string: "a")) })
        var through = rewriter(to: .index(13))
        #expect(try kinds(through.rewrite(old)).map(\.0) == [11, 12, 13] && through.isAtEnd)
        #expect(try through.rewrite(Shelf.entries([(14, .command, ByteBuffer())])).readableBytes == 0)
        var until = rewriter(to: .time(12_500_000_000))
        #expect(try kinds(until.rewrite(old)).map(\.0) == [11, 12])
        var ending = rewriter(to: .time(.max))
        let deleted = Shelf.entries([(11, .command, ByteBuffer()), (12, .endOfLife, ByteBuffer())])
        #expect(try kinds(ending.rewrite(deleted)).map(\.0) == [11] && ending.isAtEnd)
    }

    @Test func `a gap or a decreasing term in the log is reported as corruption`() throws {
        var gap = rewriter(to: .time(.max))
        #expect(throws: ArchiveError.self) { try gap.rewrite(Shelf.entries([(12, .command, ByteBuffer())])) }
        var fall = rewriter(to: .time(.max))
        #expect(throws: ArchiveError.self) { try fall.rewrite(Shelf.entries([(11, .command, ByteBuffer())], term: 2)) }
        for wrong in [
            Shelf.entries([(11, .command, ByteBuffer()), (13, .command, ByteBuffer())]), ByteBuffer(string: "noise"),
        ] {
            #expect(throws: ArchiveError.self) { try EntryRange.verify(wrong, "") }
        }
        #expect(try EntryRange.verify(ByteBuffer(), "") == nil)
    }
}
