import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaMachines

struct ChangeDispatcherTests {
    private let runner = TreeRunner()
    private let start = Tree.Position(revision: 2)

    private func poll(_ dispatcher: inout ChangeDispatcher) throws -> [Int] {
        let request = dispatcher.request()
        return dispatcher.receive(try runner.ask(.changes(try #require(request)))).woken
    }

    @Test func `a change wakes only the matching watches among thousands`() throws {
        var dispatcher = ChangeDispatcher(after: 1)
        let single = (0..<2_000).map { dispatcher.add([.key("\($0)")], from: start, wantsProgress: false) }
        let wide = dispatcher.add([Tree.KeyRange(prefix: Array("1".utf8))], from: start, wantsProgress: false)
        for number in try poll(&dispatcher) { #expect(dispatcher.next(for: number) == .wait) }
        for key in ["1777", "55", "55x"] { try runner.put(key) }
        #expect(try poll(&dispatcher) == [single[55], single[1_777], wide])
    }

    @Test func `a stalled watch does not grow the shared buffer beyond its limit`() throws {
        var dispatcher = ChangeDispatcher(after: 1, bufferLimit: 2_000)
        let slow = dispatcher.add([.all], from: start, wantsProgress: false)
        for _ in 0..<100 {
            try runner.put("a")
            #expect(try poll(&dispatcher) == [slow] && dispatcher.bufferBytes <= 2_000)
        }
        #expect(dispatcher.next(for: slow) == .fetch(Tree.ChangeRequest(from: start, in: [.all])))
    }

    @Test func `WatchPace lengthens its pause under load and detects a lagging member`() {
        var pace = WatchPace()
        for index in 1...9 {
            pace.answered(at: LogIndex(UInt64(index)), hasNews: false, hasMore: false, now: .milliseconds(index))
        }
        #expect(
            pace.step == WatchPace.Step(pause: .milliseconds(50), consistency: .local, after: AppliedEntry(index: 10)))
        pace.failed()
        #expect(pace.step.consistency == .consistent)
        pace.answered(at: 20, hasNews: true, hasMore: false, now: .seconds(6))
        #expect(pace.step == WatchPace.Step(pause: .zero, consistency: .local, after: AppliedEntry(index: 21)))
        #expect(pace.hasFoundLag)
    }

    @Test func `only a watch that has caught up with the dispatcher reports progress`() throws {
        var dispatcher = ChangeDispatcher(after: 1)
        let (busy, quiet) = (
            dispatcher.add([.key("a")], from: start, wantsProgress: false),
            dispatcher.add([.key("b")], from: start, wantsProgress: false)
        )
        let future = dispatcher.add([.all], from: Tree.Position(revision: 9), wantsProgress: false)
        for number in try poll(&dispatcher) { _ = dispatcher.next(for: number) }
        try runner.put("a")
        _ = try poll(&dispatcher)
        #expect([busy, quiet, future].map(dispatcher.progress) == [nil, 2, nil])
        _ = dispatcher.next(for: busy)
        #expect(dispatcher.progress(of: busy) == 2)
    }

    @Test func `many watches added during a shared query need no separate queries`() throws {
        var dispatcher = ChangeDispatcher(after: 1)
        _ = dispatcher.add([.key("first")], from: start, wantsProgress: false)
        let open = dispatcher.request()
        let late = (0..<100).map { dispatcher.add([.key("\($0)")], from: start, wantsProgress: false) }
        try runner.put("0")
        #expect(dispatcher.receive(try runner.ask(.changes(try #require(open)))).hasMore)
        _ = try poll(&dispatcher)
        let page = Tree.ChangePage(changes: try runner.changes(from: 2), next: Tree.Position(revision: 3))
        #expect(late.map { dispatcher.next(for: $0) } == [.page(page)] + Array(repeating: .wait, count: 99))
    }

    @Test(arguments: [false, true]) func `a long poll is replaced for a new or urgent watch`(
        hurries: Bool
    ) throws {
        var dispatcher = ChangeDispatcher(after: 1)
        let first = dispatcher.add([.key("a")], from: start, wantsProgress: true)
        _ = try poll(&dispatcher)
        #expect(dispatcher.request(mayWait: true)?.waitsForNews == true)
        #expect(!dispatcher.needsNewRequest)
        if hurries {
            dispatcher.setHurries(true, for: first)
        } else {
            _ = dispatcher.add([.key("b")], from: start, wantsProgress: false)
        }
        #expect(dispatcher.needsNewRequest)
        #expect(dispatcher.request(mayWait: true)?.waitsForNews == false)
    }

    @Test func `WatchedRanges finds every watch after many additions and removals, and rarely rebuilds`() {
        var (ranges, living, looks) = (WatchedRanges(), Set<Int>(), 0)
        for number in 0..<1_500 {
            living.insert(number)
            ranges.add([(.key("\(number)"), number)])
            if number % 3 == 2, living.remove(number - 1) != nil { ranges.noteEndedWatch() }
            ranges.tidy { watch in
                looks += 1
                return living.contains(watch)
            }
        }
        #expect(looks < 10 * 500 && ranges.cover.count <= Tree.Limits.watchedRanges)
        for number in living {
            var found: [Int] = []
            let key = Tree.Key("\(number)")
            ranges.forEachWatch(of: key) { found.append($0) }
            #expect(found == [number] && ranges.cover.contains { $0.contains(key) })
        }
    }
}
