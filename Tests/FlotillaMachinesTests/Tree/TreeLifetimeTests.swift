import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaMachines

struct TreeLifetimeTests {
    private let runner = TreeRunner()
    private let lease = Tree.Lease(id: 1)

    @Test func `a lease expires by timer ticks, not wall time, and deletes its keys in one revision`() throws {
        try runner.send(.grant(lease, seconds: -1))
        #expect(try runner.send(.grant(lease, seconds: 9)).reason == .leaseExists)
        for key in ["b", "a", "c"] { try runner.put(key, "", .lease(lease)) }
        try runner.put("a", "keeps the lease", nil)
        try runner.put("c", "leaves the lease")
        #expect(try runner.ask(.keys(of: lease, from: Tree.Key([]))).outcome.page?.count == 2)
        runner.time = runner.time.advanced(by: .seconds(1_000))
        try runner.pass(seconds: 2)
        try runner.send(.keepAlive([lease]))
        try runner.pass(seconds: 2)
        #expect(
            try runner.ask(.leases(from: lease, limit: 1)).outcome
                == .leases([Tree.LeaseState(lease: lease, seconds: 2, secondsLeft: 0)]))
        try runner.pass(seconds: 1)
        #expect(
            try runner.changes(from: 7).map { "\($0.revision) \($0.path) \($0.cause)" } == [
                "7 a expired", "7 b expired",
            ])
        #expect(try runner.send(.keepAlive([lease])) == .leases([]))
        #expect(!runner.isTimerSet, "an idle tree writes nothing")
    }

    @Test func `a leader change restarts a lease, but not a key's time to live`() throws {
        try runner.send(.grant(lease, seconds: 3))
        try runner.put("leased", "", .lease(lease))
        try runner.put("timed", "", .seconds(3))
        try runner.pass(seconds: 3)
        try runner.restart()
        #expect(try runner.keys() == ["leased", "timed"])
        runner.term = 2
        try runner.pass(seconds: 3)
        #expect(try runner.keys() == ["leased"])
        try runner.pass(seconds: 1)
        #expect(try runner.keys() == [])
    }

    @Test func `many expired keys are deleted in bounded steps that follow each other immediately`() throws {
        for number in 0..<12_000 { try runner.put("\(number)", "", .seconds(1)) }
        runner.dropsAppends = true
        try runner.pass(seconds: 2)
        #expect((7_000..<12_000).contains(runner.tree.records.keys.count))
        runner.dropsAppends = false
        try runner.pass(seconds: 1)
        #expect(try runner.keys() == [])
    }

    @Test func `keys that own each other in a cycle are deleted in one revision`() throws {
        try runner.run(
            .put("/a", "", .whileExists("/b")), .put("/b", "", .whileExists("/a")), .put("/c", "", .whileExists("/b")))
        try runner.run(.remove(.key("/a")))
        #expect(
            try runner.changes(from: 3).map(\.cause) == [.deleted, .ownerGone, .ownerGone] && runner.tree.revision == 3)
    }

    @Test func `a trigger has one holder at a time, and moving it creates no revision`() throws {
        let (other, position) = (Tree.Lease(id: 2), Tree.Position(revision: 2, place: 1))
        for each in [lease, other] { try runner.send(.grant(each, seconds: 9)) }
        #expect(try runner.send(.claimTrigger("t", lease, on: "/**")) == .position(Tree.Position(revision: 2)))
        #expect(try runner.send(.claimTrigger("t", other, on: "/**")).reason == .triggerTaken)
        try runner.send(.moveTrigger("t", lease, to: position))
        try runner.send(.revoke(lease))
        try runner.restart()
        #expect(try runner.send(.moveTrigger("t", lease, to: position.next)).reason == .leaseNotFound)
        #expect(
            try runner.send(.claimTrigger("t", other, on: "/**")) == .position(position) && runner.tree.revision == 1)
        #expect(try runner.send(.claimTrigger("t", other, on: "/a")).reason == .invalid)
        try runner.send(.raiseRevision(9))
        #expect(try runner.send(.claimTrigger("t", other, on: "/**")) == .position(Tree.Position(revision: 10)))
        try runner.put("/unhandled")
        try runner.send(.raiseRevision(20))
        #expect(runner.tree.overview.contains(NamedValue("tree_compacted_triggers", 1)))
    }

    @Test func `a client's announcement creates no revision and lasts as long as its session`() throws {
        let runner = TreeRunner()
        #expect(try runner.send(.announce([0])).reason == .invalid)
        for (session, content) in [(1, 1), (2, 2), (1, 3)] {
            runner.session = SessionID(UInt64(session))
            try runner.send(.announce([UInt8(content)]))
        }
        #expect(try runner.send(.announce(Array(repeating: 0, count: 2_049))).reason == .tooLarge)
        try runner.restart()
        #expect(runner.tree.status.announcements.map(\.content) == [[2], [3]] && runner.tree.revision == 1)
        #expect(try runner.ask(.status).outcome == .status(runner.tree.status))
        var effects = Effects()
        runner.tree.entered(.leader, effects: &effects)
        #expect(effects.list.count == 2)
        runner.tree.handle(.down(SessionID(2), .ended), at: runner.context, effects: &effects)
        #expect(runner.tree.status.announcements.map(\.content) == [[3]])
    }
}
