import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaMachines

struct TreeHistoryTests {
    @Test func `compaction keeps the changes of its target revision, also across restores midway`() throws {
        let runner = TreeRunner()
        for number in 0..<8_000 { try runner.put("\(number % 4_000)", "value") }
        try runner.run(.remove(.all))
        #expect(try runner.send(.compact(8_003)).reason == .futureRevision)
        try runner.send(.compact(8_002))
        #expect(try runner.ask(.page(Tree.Read(.all, at: 8_001))).outcome.reason == .compacted)
        #expect(try runner.changes(from: 8_001).count == 4_001, "a watch that is a moment behind goes on")
        try runner.pass(seconds: 5)
        (runner.dropsAppends, runner.time) = (true, runner.time.advanced(by: .seconds(1)))
        for isLeft in [true, true, false] {
            try runner.send(.tidy(round: runner.tree.tidyRound))
            #expect(runner.tree.needsSweep == isLeft)
            try runner.restart()
        }
        #expect(try runner.changes(from: 8_002).count { $0.lacksOld } == 4_000)
    }

    @Test func `a new tree can be compacted at revision 0 only once`() throws {
        let runner = TreeRunner()
        #expect(try runner.send(.compact(0)) == .done && runner.send(.compact(0)).reason == .compacted)
    }

    @Test func `an idle tree compacts its history after the retention period`() throws {
        let runner = TreeRunner(Tree.Settings(historySeconds: 60, firstRevision: 100))
        for _ in 0..<5 { try runner.put("a") }
        try runner.pass(seconds: 60)
        #expect(try runner.ask(.revision).compactedRevision == 100)
        try runner.pass(seconds: 11)
        #expect(try runner.ask(.revision).compactedRevision == 105 && runner.tree.records.events.count == 1)
    }

    @Test(arguments: [0, 3_600]) func `a full tree accepts puts again after deletions`(seconds: Int) throws {
        let runner = TreeRunner(Tree.Settings(maxBytes: 100_000, historySeconds: seconds))
        let overwrites = try (0..<2_000).map { number in
            if number % 20 == 0 { try runner.pass(seconds: 1) }
            return try runner.put("a").reason
        }
        #expect(overwrites.contains(.full) == (seconds == 0))
        #expect(try (0..<2_000).contains { try runner.put("\($0)").reason == .full })
        #expect(
            try runner.send(.grant(Tree.Lease(id: 1), seconds: 5)).reason == .full && runner.tree.byteCount < 101_000)
        try runner.run(.remove(.all))
        if seconds == 0 { try runner.send(.compact(runner.tree.revision)) }
        try runner.pass(seconds: 2)
        #expect(try runner.changes(from: runner.tree.revision).first?.lacksOld == false, "watches get the delete")
        try runner.pass(seconds: 4)
        #expect(try runner.put("a").reason == nil)
    }

    @Test func `a transaction can read an old value of a heavily updated key within its budget`() throws {
        let runner = TreeRunner()
        for _ in 0..<30_000 { try runner.put("a") }
        for revision: Int64 in [2, 777, 20_000] {
            #expect(
                try runner.run(.read(Tree.Read(.all, at: revision))).parts?.first?.page?.items.first?.revision
                    == revision)
        }
    }

    @Test func `a tree snapshot with a missing chunk is rejected`() throws {
        let runner = TreeRunner()
        for key in ["a", "b", "c"] { try runner.put(key, String(repeating: "x", count: 300_000)) }
        let all = try pieces(of: runner.tree.snapshot())
        for lost in all.indices {
            #expect(throws: WireError.self) {
                try restored(all.indices.filter { $0 != lost }.map { all[$0] }, as: Tree.self)
            }
        }
    }

    @Test func `repeated changes of a key in one revision all report the item before that revision`() throws {
        let runner = TreeRunner()
        try runner.put("a", "old")
        let old = try runner.items().first
        try runner.run(.remove(.all), .put("a", "new"), .put("b", "new"), .remove(.all))
        #expect(try runner.changes(from: 3).map(\.beforeRevision) == [old, old, nil, old, nil])
    }
}
