import NIOCore
import Synchronization
import TestSupport
import Testing

@testable import Flotilla
@testable import FlotillaClient

/// Tests distributed locks and elections with several tasks and clients, and with failures.
@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct LockTests {
    /// Tracks the number of current lock holders, and the fencing tokens of all grants.
    private final class Owners: Sendable {
        private let state = Mutex<(count: Int, tokens: [LogIndex])>((0, []))
        var tokens: [LogIndex] { state.withLock { $0.tokens } }

        /// Records a grant, and returns whether the caller is the only holder.
        func enter(_ token: LogIndex) -> Bool {
            state.withLock { state in
                state.count += 1
                state.tokens.append(token)
                return state.count == 1
            }
        }

        func leave() { state.withLock { $0.count -= 1 } }
    }

    @Test func `a lock has one holder at a time across tasks and clients, with increasing tokens`() async throws {
        try await withNode("locks") { node, client in
            let other = try await anotherClient(of: node)
            let owners = Owners()
            try await withThrowingTaskGroup(of: Void.self) { group in
                for client in [client, other, client, other, client, other] {
                    let locks = try client.locks("locks")
                    group.addTask {
                        for _ in 0..<5 {
                            try await locks.withLock("shared") { token in
                                #expect(owners.enter(token), "somebody else has it too")
                                await Task.yield()
                                owners.leave()
                            }
                        }
                    }
                }
                try await group.waitForAll()
            }
            let tokens = owners.tokens
            #expect(tokens.count == 30 && tokens == Set(tokens).sorted())
            #expect(try await client.locks("locks").holder(of: "shared") == nil)
            await other.shutdown()
        }
    }

    @Test func `trying a held lock without waiting throws timeout, and leaves no waiter queued`() async throws {
        try await withNode("locks") { node, client in
            let other = try await anotherClient(of: node)
            let locks = try client.locks("locks")
            let result = try await locks.withLock("a") { token in
                for locks in [locks, try other.locks("locks")] {
                    let refused = await failure { try await locks.withLock("a", waiting: .zero) { _ in } }
                    #expect(refused?.code == .timeout && refused?.fate == .notApplied)
                }
                try await eventually("nobody waits") { try await locks.holder(of: "a")?.waiting == 0 }
                #expect(try await locks.holder(of: "a")?.token == token)
                return try await locks.withLock("b", waiting: .zero) { _ in "both" }
            }
            #expect(result == "both")
            try await locks.withLock("a", waiting: .zero) { _ in }
            await other.shutdown()
        }
    }

    @Test func `cancelling a task that waits for a lock removes it from the lock's queue`() async throws {
        try await withNode("locks") { node, client in
            let other = try await anotherClient(of: node)
            let locks = try client.locks("locks")
            let elsewhere = try other.locks("locks")
            try await locks.withLock("a") { _ in
                let waiting = Task { try await elsewhere.withLock("a") { _ in } }
                try await eventually("somebody waits") { try await locks.holder(of: "a")?.waiting == 1 }
                waiting.cancel()
                await #expect(throws: CancellationError.self) { try await waiting.value }
                try await eventually("nobody waits") { try await locks.holder(of: "a")?.waiting == 0 }
            }
            await other.shutdown()
        }
    }

    @Test func `withLock rethrows the closure's error and releases the lock`() async throws {
        try await withNode("locks") { _, client in
            let locks = try client.locks("locks")
            await #expect(throws: TooLate.self) {
                try await locks.withLock("a") { _ in throw TooLate(description: "the work failed") }
            }
            #expect(try await locks.holder(of: "a") == nil)
            let long = String(repeating: "a", count: 256)
            #expect(await failure { try await locks.withLock(long) { _ in } }?.code == .invalidArgument)
        }
    }

    /// Otherwise a following attempt without waiting would wrongly report that the lock is held.
    @Test func `a client's next task can request a lock as soon as withLock has returned`() async throws {
        try await withNode("locks") { _, client in
            let locks = try client.locks("locks")
            for _ in 0..<100 {
                try await locks.withLock("a") { _ in }
                let desk = client.companion("locks locks") { LockDesk() }
                let (number, news) = desk.enter("a")
                desk.tell(.timeIsOver, "a", number)
                let first = await news.first { _ in true }
                desk.leave("a", number)
                guard case .turn? = first else { throw TooLate(description: "the next task's turn") }
            }
        }
    }

    @Test func `waiters acquire a lock in order of arrival, and holder reports each holder's name`() async throws {
        try await withNode("locks") { node, client in
            let other = try await anotherClient(of: node)
            let (locks, elsewhere) = (try client.locks("locks"), try other.locks("locks"))
            let (names, notes) = (["a1", "a2", "a3", "b1", "b2", "a4"], Notes())
            let waiters = try await locks.withLock("a", waiting: .seconds(Int64.max)) { _ in
                #expect(try await elsewhere.holder(of: "a")?.name == LockHolder.thisProcess)
                var waiters: [Task<Void, any Error>] = []
                for name in names {
                    waiters.append(
                        Task {
                            try await (name.hasPrefix("a") ? locks : elsewhere).withLock("a", as: name) { _ in
                                notes.add(try await locks.holder(of: "a")?.name ?? "nobody")
                            }
                        })
                    try await eventually("\(name) waits") {
                        let values = try await client.overview().servers[0].values
                        return values.contains { $0.name.hasSuffix("locks_waiting") && $0.value == waiters.count }
                    }
                }
                return waiters
            }
            for waiter in waiters { try await waiter.value }
            #expect(notes.all == names)
            await other.shutdown()
        }
    }

    @Test func `all tasks acquire a lock even if they exceed the client's limit of queued claims`() async throws {
        try await withNode("locks") { _, client in
            let (locks, owners) = (try client.locks("locks"), Owners())
            try await withThrowingTaskGroup(of: Void.self) { group in
                for _ in 0..<300 {
                    group.addTask {
                        try await locks.withLock("a") { token in
                            #expect(owners.enter(token))
                            owners.leave()
                        }
                    }
                }
                try await group.waitForAll()
            }
            #expect(owners.tokens.count == 300)
        }
    }

    @Test func `a client chooses the lease of its session`() async throws {
        try await withNode { _, client in
            let locks = try await client.create("elections", of: Locks.self, lease: .seconds(5))
            let expiry = try await locks.withLock("a") { _ in await locks.sessionExpiry() }
            #expect(try #require(expiry) <= .now + .seconds(5))
            #expect(
                await failure { _ = try client.locks("locks", lease: .milliseconds(999)) }?.code == .invalidArgument)
        }
    }

    // MARK: Shutdown

    @Test func `a client shutdown releases a lock only after the lock's closure has returned`() async throws {
        try await withNode("locks") { node, client in
            let other = try await anotherClient(of: node)
            let (locks, elsewhere, notes) = (try other.locks("locks"), try client.locks("locks"), Notes())
            let holding = Task {
                try await locks.withLock("a") { token in
                    notes.add("begun")
                    try? await Task.sleep(for: .seconds(60))
                    // Simulate cleanup after the cancellation. Once a later command has been applied, the lock must
                    // still belong to this holder.
                    let holder = try await Task {
                        try await elsewhere.withLock("b") { _ in }
                        return try await elsewhere.holder(of: "a")
                    }.value
                    notes.add(holder?.token == token ? "ended" : "lost")
                }
            }
            try await eventually("the work has begun") { notes.all == ["begun"] }
            await other.shutdown()
            #expect(notes.all == ["begun", "ended"])
            await #expect(throws: LockLost.self) { try await holding.value }
            try await elsewhere.withLock("a", waiting: .seconds(20)) { _ in }
        }
    }

    @Test func `a lock's closure can shut down its client without a deadlock, and keeps the lock`() async throws {
        try await withNode("locks") { node, client in
            let other = try await anotherClient(of: node)
            await #expect(throws: LockLost.self) {
                try await other.locks("locks").withLock("a") { _ in
                    await other.shutdown()
                    try await Task.sleep(for: .seconds(60))
                }
            }
            try await client.locks("locks").withLock("b") { _ in }
            #expect(try await client.locks("locks").holder(of: "a") != nil)
        }
    }

    // MARK: Locks that are lost

    /// Closes the client's session on the cluster, as if its lease had expired.
    private func endSession(of client: FlotillaClient) async throws {
        let name = try ClusterName("locks")
        let response: ClientResponse = try await client.onLoop { core, complete in
            let cluster = core.cluster(name)
            guard let session = cluster.session.current, let leader = cluster.leader else {
                return complete(.failure(FlotillaError(.internalError, "there is no session")))
            }
            core.send(
                .endSessions(leader.uid, [session.id]), to: leader.address, deadline: .now() + .seconds(5),
                complete: complete)
        }
        #expect(response == .done)
    }

    @Test func `when the session expires, the lock's closure is cancelled and withLock throws LockLost`() async throws {
        try await withNode("locks") { node, client in
            let other = try await anotherClient(of: node)
            let locks = try client.locks("locks")
            let elsewhere = try other.locks("locks")
            let notes = Notes()
            let lost = await #expect(throws: LockLost.self) {
                try await locks.withLock("a") { token in
                    notes.add("\(token)")
                    try await self.endSession(of: client)
                    // The reply to this request tells the client that its session has expired. Lock `b` is then
                    // acquired in a new session.
                    try await locks.withLock("b") { _ in }
                    try await Task.sleep(for: .seconds(60))
                }
            }
            #expect(lost?.lock == "a" && lost.map { "\($0.token)" } == notes.all.first)
            try await elsewhere.withLock("a") { token in #expect(token > lost?.token ?? .zero) }
            try await locks.withLock("a") { _ in }
            await other.shutdown()
        }
    }

    @Test func `withLock throws LockLost even if the closure returns before the loss is noticed`() async throws {
        try await withNode("locks") { _, client in
            let locks = try client.locks("locks")
            // The first case simulates a suspended process. The second simulates a suspended host, whose clock does not
            // count the suspension.
            await #expect(throws: LockLost.self) {
                try await locks.withLock("a") { _ in _ = await locks.withSession { $0.life.end = .now() } }
            }
            await #expect(throws: LockLost.self) {
                try await anotherLock(client) { try await self.endSession(of: client) }
            }
        }
    }

    /// Marks the client's session as valid again, and runs `work` under the lock `b`.
    private func anotherLock(_ client: FlotillaClient, _ work: @escaping @Sendable () async throws -> Void) async throws
    {
        let locks = try client.locks("locks")
        _ = await locks.withSession { $0.isKept(since: .now()) }
        try await locks.withLock("b") { _ in try await work() }
    }

    @Test func `a lock's closure is cancelled if the cluster is unreachable for a whole lease`() async throws {
        try await withNode("locks", lease: .seconds(2)) { node, client in
            let locks = try client.locks("locks")
            await #expect(throws: LockLost.self) {
                try await locks.withLock("a") { _ in
                    try await node.stop()
                    try await Task.sleep(for: .seconds(60))
                }
            }
        }
    }

    @Test func `a lock can be held for longer than the lease while keep-alives succeed`() async throws {
        try await withNode("locks", lease: .seconds(2)) { _, client in
            let locks = try client.locks("locks")
            let token = try await locks.withLock("a") { token in
                // Sleep for twice the session lease.
                try await Task.sleep(for: .seconds(4))
                return token
            }
            #expect(token > .zero)
        }
    }

    @Test func `lead runs its closure again after losing leadership, and returns the closure's result`() async throws {
        try await withNode("locks") { _, client in
            let locks = try client.locks("locks")
            let terms = Mutex<[LogIndex]>([])
            let result = try await locks.lead("scheduler") { token in
                let count = terms.withLock { terms in
                    terms.append(token)
                    return terms.count
                }
                guard count < 3 else { return "done" }
                try await self.endSession(of: client)
                try await locks.withLock("b") { _ in }
                try await Task.sleep(for: .seconds(60))
                return "not cancelled"
            }
            let tokens = terms.withLock { $0 }
            #expect(result == "done" && tokens == Set(tokens).sorted())
            await #expect(throws: TooLate.self) {
                try await locks.lead("scheduler") { _ in throw TooLate(description: "the work failed") }
            }
        }
    }
}
