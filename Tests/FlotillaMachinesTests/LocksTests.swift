import FlotillaMachine
import FlotillaMachines
import FlotillaTesting
import FlotillaWire
import NIOCore
import Testing

/// Tests the `Locks` state machine in a simulated cluster of three members.
@Suite struct LocksTests {
    @Test func `a lock has one holder, and waiting sessions acquire it in order of arrival`() throws {
        let locks = try TestCluster(of: Locks.self)
        let (anna, ben, carl) = (try locks.openSession(), try locks.openSession(), try locks.openSession())
        let first = try locks.result(of: .acquire("a"), in: anna)
        #expect(first.reply == .granted(first.index))
        #expect(try locks.process(.acquire("a"), in: ben) == .waiting(ahead: 1))
        #expect(try locks.process(.acquire("a"), in: carl) == .waiting(ahead: 2))
        #expect(try locks.process(.release("a"), in: anna) == .released)
        let second = try #require(try locks.takeMessages(to: ben).first)
        #expect(second.lock == "a" && second.token > first.index)
        #expect(try locks.takeMessages(to: carl) == [])
        #expect(
            try locks.query(Locks.Query(lock: "a")) == .owned(by: ben, second.token, waiting: 1))
        try locks.process(.release("a"), in: ben)
        let third = try #require(try locks.takeMessages(to: carl).first)
        #expect(third.token > second.token)
        try locks.process(.release("a"), in: carl)
        #expect(try locks.query(Locks.Query(lock: "a")) == .free)
        let again = try locks.result(of: .acquire("a"), in: anna)
        #expect(again.reply == .granted(again.index) && again.index > third.token)
    }

    @Test func `a repeated lock request returns its current status and changes nothing`() throws {
        let locks = try TestCluster(of: Locks.self)
        let (anna, ben) = (try locks.openSession(), try locks.openSession())
        let first = try locks.result(of: .acquire("a"), in: anna)
        try locks.process(.acquire("a"), in: ben)
        #expect(try locks.process(.acquire("a"), in: anna) == .granted(first.index))
        #expect(try locks.process(.acquire("a"), in: ben) == .waiting(ahead: 1))
        #expect(try locks.query(Locks.Query(lock: "a")) == .owned(by: anna, first.index, waiting: 1))
    }

    @Test func `a session can release only its own request, including a request that is waiting`() throws {
        let locks = try TestCluster(of: Locks.self)
        let (anna, ben, carl) = (try locks.openSession(), try locks.openSession(), try locks.openSession())
        let first = try locks.result(of: .acquire("a"), in: anna)
        try locks.process(.acquire("a"), in: ben)
        #expect(try locks.process(.release("a"), in: carl) == .notHeld)
        #expect(try locks.process(.release("b"), in: anna) == .notHeld)
        #expect(try locks.process(.release("a"), in: ben) == .released)
        #expect(try locks.query(Locks.Query(lock: "a")) == .owned(by: anna, first.index, waiting: 0))
    }

    @Test func `lock commands without a session are rejected`() throws {
        let locks = try TestCluster(of: Locks.self)
        #expect(try locks.process(.acquire("a")) == .noSession)
        #expect(try locks.process(.release("a")) == .noSession)
        #expect(try locks.query(Locks.Query(lock: "a")) == .free)
    }

    // MARK: Closed sessions

    @Test func `closing a session passes each of its locks to the next waiting session`() throws {
        let locks = try TestCluster(of: Locks.self)
        let (anna, ben, carl) = (try locks.openSession(), try locks.openSession(), try locks.openSession())
        let first = try locks.result(of: .acquire("a"), in: anna)
        try locks.process(.acquire("b"), in: anna)
        try locks.process(.acquire("c"), in: anna)
        try locks.process(.acquire("a"), in: ben)
        try locks.process(.acquire("b"), in: carl)
        try locks.endSession(anna)
        let granted = try locks.takeMessages(to: ben)
        #expect(granted.map(\.lock) == ["a"] && granted.allSatisfy { $0.token > first.index })
        #expect(try locks.takeMessages(to: carl).map(\.lock) == ["b"])
        #expect(try locks.query(Locks.Query(lock: "c")) == .free)
    }

    @Test func `a waiting session that is closed does not acquire the lock`() throws {
        let locks = try TestCluster(of: Locks.self)
        let (anna, ben, carl) = (try locks.openSession(), try locks.openSession(), try locks.openSession())
        try locks.process(.acquire("a"), in: anna)
        try locks.process(.acquire("a"), in: ben)
        try locks.process(.acquire("a"), in: carl)
        try locks.endSession(ben)
        try locks.process(.release("a"), in: anna)
        #expect(try locks.takeMessages(to: carl).map(\.lock) == ["a"])
    }

    @Test func `closing a session releases its remaining lock after it has released another lock`() throws {
        let locks = try TestCluster(of: Locks.self)
        let anna = try locks.openSession()
        try locks.process(.acquire("a"), in: anna)
        try locks.process(.acquire("b"), in: anna)
        try locks.process(.release("a"), in: anna)
        try locks.endSession(anna)
        #expect(try locks.query(Locks.Query(lock: "b")) == .free)
    }

    // MARK: Leader changes

    @Test func `a lock and its token survive a leader change, and are released when the session closes`()
        throws
    {
        let locks = try TestCluster(of: Locks.self)
        let (anna, ben) = (try locks.openSession(), try locks.openSession())
        let first = try locks.result(of: .acquire("a"), in: anna)
        try locks.process(.acquire("a"), in: ben)
        locks.stop(try locks.leader)
        try locks.advance(by: .seconds(5))
        #expect(try locks.query(Locks.Query(lock: "a")) == .owned(by: anna, first.index, waiting: 1))
        #expect(
            try locks.takeMessages(to: anna) == [Locks.Granted(lock: "a", token: first.index)],
            "the next leader tells the owner once more")
        try locks.endSession(anna)
        let second = try #require(try locks.takeMessages(to: ben).first)
        #expect(second.token > first.index)
        #expect(try locks.query(Locks.Query(lock: "a")) == .owned(by: ben, second.token, waiting: 0))
    }
}
