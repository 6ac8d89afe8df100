import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

@Suite(
    "The client opens sessions, keeps them alive, and replaces them when they end", .timeLimit(.minutes(1)), .realTime)
struct SessionLifeTests {
    // MARK: The end of a session

    @Test("A command of a session that ended takes effect in the next, if it was sent once")
    func expired() async throws {
        let expired = Counted(false)
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    if received.commands.contains(where: { $0.session?.id == 1 }), expired.value {
                        return [cluster.rejections(received.commands, .sessionExpired, from: cluster.nodes[0])]
                    }
                    return leads(received)
                }
            ]
        } _: { bench in
            #expect(await bench.sum(adding: 5) == 5)
            expired.change { $0 = true }
            #expect(await bench.sum(adding: 2) == 7)
            #expect(bench.nodes[0].commands.map(\.session?.id) == [1, 1, 2])
            #expect(await bench.client.counters().sessionsOpened == 2)
        }
    }

    @Test("A command that may have taken effect in a session that ended is not sent in another")
    func expiredAfterLoss() async throws {
        let drops = Counted(1)
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    if received.commands.isEmpty { return leads(received) }
                    if drops.countDown() {
                        _ = leads(received)
                        return [.close]
                    }
                    if received.commands.contains(where: { $0.session?.id == 1 }) {
                        return [cluster.rejections(received.commands, .sessionExpired, from: cluster.nodes[0])]
                    }
                    return leads(received)
                }
            ]
        } _: { bench in
            #expect(await code { _ = try await bench.adder.process(5) } == .outcomeUnknown)
            #expect(await bench.sum(adding: 2) == 7)
        }
    }

    @Test("A cluster that was deleted and started again gets a new session")
    func anotherCluster() async throws {
        let isSecond = Counted(false)
        try await Bench.with { cluster in
            let other = cluster.with(ClusterID(high: 3, low: 4))
            let (first, second) = (cluster.leads(Adder()), other.leads(Adder()))
            return [
                { received in
                    guard isSecond.value else { return first(received) }
                    // The number of the first session means nothing in the new cluster, so no command of that session
                    // may arrive.
                    if received.commands.contains(where: { $0.session?.serial != 1 }) {
                        return [other.rejections(received.commands, .unknownServer, from: other.nodes[0])]
                    }
                    return second(received)
                }
            ]
        } _: { bench in
            #expect(await bench.sum(adding: 5) == 5)
            isSecond.change { $0 = true }
            #expect(await bench.sum(adding: 2) == 2)
            #expect(await bench.client.counters().sessionsOpened == 2)
        }
    }

    @Test("A session of the old cluster is not used for a new one of the same name")
    func openedInAnotherCluster() async throws {
        let isSecond = Counted(false)
        let refusals = Counted(1)
        try await Bench.with { cluster in
            let other = cluster.with(ClusterID(high: 3, low: 4))
            let (first, second) = (cluster.leads(Adder()), other.leads(Adder()))
            return [
                { received in
                    if case .request(.openSession) = received, !isSecond.value {
                        isSecond.change { $0 = true }
                        return [.hold(.sessionOpened(SessionOpened(id: 77, leaseMilliseconds: 60_000)))]
                    }
                    if case .queries(_, _, let items) = received,
                        refusals.countDown()
                    {
                        return [other.rejections(items, .unknownServer, from: other.nodes[0])]
                    }
                    return isSecond.value ? second(received) : first(received)
                }
            ]
        } _: { bench in
            async let sum = bench.sum(adding: 5)
            await bench.nodes[0].wait { received in
                received.contains { if case .request(.openSession) = $0 { true } else { false } }
            }
            // The client learns of the new cluster before the old one has answered.
            #expect(await bench.sum() == 0)
            bench.nodes[0].release()
            #expect(await sum == 5)
            #expect(bench.nodes[0].commands.map(\.session?.id) == [1])
        }
    }

    // MARK: Opening and keep-alive

    @Test("Without a session before the deadline, no command is sent")
    func noSession() async throws {
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    guard case .request(.openSession) = received else { return leads(received) }
                    return [.respond(.error(FlotillaError(.busy, "2 client sessions, which is its limit")))]
                }
            ]
        } _: { bench in
            // The client knows the reason from the leader's first rejection on, however long that takes to arrive.
            while await code({ try await bench.adder.openSession(timeout: .milliseconds(100)) }) != .busy {}
            let error = await #expect(throws: FlotillaError.self) {
                try await bench.adder.process(1, timeout: .milliseconds(300))
            }
            #expect(error?.code == .busy)
            let message = error?.message ?? ""
            #expect(message.contains("2 client sessions"))
            #expect(bench.nodes[0].commands.isEmpty)
            #expect(await bench.sum() == 0, "queries need no session")
        }
    }

    @Test("A cluster whose machine has failed opens no session, and the error says so")
    func halted() async throws {
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    guard case .request(.openSession) = received else { return leads(received) }
                    return [.respond(.error(FlotillaError(.halted, "the machine has failed")))]
                }
            ]
        } _: { bench in
            #expect(await code { _ = try await bench.adder.process(1, timeout: .seconds(30)) } == .halted)
            #expect(await code { try await bench.adder.openSession(timeout: .seconds(30)) } == .halted)
        }
    }

    @Test("Who waits for messages gets a session as soon as the cluster opens one again")
    func openedForListeners() async throws {
        let isOver = Counted(false)
        let refusals = Counted(5)
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    switch received {
                    case .request(.keepSessions(_, [1])) where isOver.value:
                        return [.respond(.error(FlotillaError(.sessionExpired, "it has ended")))]
                    case .request(.openSession) where isOver.value && refusals.countDown():
                        return [.respond(.error(FlotillaError(.halted, "the machine has failed")))]
                    default: return leads(received)
                    }
                }
            ]
        } _: { bench in
            let (session, messages) = try await bench.adder.messages()
            #expect(session == SessionID(1))
            isOver.change { $0 = true }
            // The client attaches its session again, and learns that it has ended.
            await bench.nodes[0].dropConnections()
            var taken = messages.makeAsyncIterator()
            // If there is no new session, the suite's time limit ends the wait.
            let message = try await taken.next()
            guard case .sessionChanged(let next)? = message else {
                Issue.record("there is no new session: \(String(describing: message))")
                return
            }
            #expect(next == SessionID(2))
        }
    }

    @Test("The leader opens one session for all commands, and the client keeps it alive")
    func kept() async throws {
        let opened = Counted(0)
        try await Bench.with(nodes: 2) { cluster in
            let leader = TestLeader(Adder(), of: cluster, on: cluster.nodes[1])
            return (0..<2).map { number in
                { received in
                    switch received {
                    case .request(.locate) where number == 0:
                        return [.respond(cluster.located(at: cluster.nodes[0], leader: cluster.nodes[1]))]
                    case .request(.openSession):
                        opened.change { $0 += 1 }
                        _ = leader.react(to: received)
                        return [.respond(.sessionOpened(SessionOpened(id: 1, leaseMilliseconds: 90)))]
                    default: return leader.react(to: received)
                    }
                }
            }
        } _: { bench in
            try await bench.adder.openSession()
            try await bench.adder.openSession()
            async let first = bench.adder.process(1)
            async let second = bench.adder.process(2)
            let replies = try await [first.reply, second.reply]
            #expect(replies.max() == 3)
            await bench.nodes[1].wait { $0.count(where: \.keepsSession) >= 3 }
            #expect(opened.value == 1)
            #expect(bench.nodes[0].received.count(where: \.keepsSession) == 0)
            await bench.client.shutdown()
            await bench.nodes[1].wait { received in
                received.contains { if case .request(.endSessions(_, [1])) = $0 { true } else { false } }
            }
        }
    }

    @Test("Commands wait while the session's window is full, and none is lost")
    func window() async throws {
        let held = Counted<Received.Item?>(nil)
        let leader = Counted<TestLeader<Adder>?>(nil)
        try await Bench.with { cluster in
            let made = TestLeader(Adder(), of: cluster, on: cluster.nodes[0])
            leader.change { $0 = made }
            return [
                { received in
                    guard case .commands(_, let items) = received else { return made.react(to: received) }
                    let rest = items.filter { $0.session?.serial != 1 }
                    if rest.count < items.count { held.change { $0 = items[0] } }
                    return [cluster.results(rest.map(made.apply), from: cluster.nodes[0])]
                }
            ]
        } _: { bench in
            let (notified, notify) = AsyncStream.makeStream(of: Int.self)
            let pipeline = bench.adder.pipeline(timeout: .seconds(50)) {
                // A failed command is not counted, so the test would wait for it until its time limit.
                notify.yield($0.commands.count(where: { (try? $0.result.get()) != nil }))
            }
            var arrivals = notified.makeAsyncIterator()
            var open = 0
            func wait(until limit: Int) async {
                while open > limit, let count = await arrivals.next() { open -= count }
            }
            for round in 1...3 {
                let batch = (0..<4_096).map { (command: Int64(1), correlation: UInt64($0)) }
                open += try pipeline.submit(contentsOf: batch)
                if round < 3 { await wait(until: 1) }
            }
            #expect(open == 4_097)
            // The client sends all that it can before this query.
            _ = try await bench.adder.query(Nothing())
            #expect(bench.nodes[0].commands.count == 8_192)
            // A command that can't wait says what holds it up. The sum below shows that it is never applied.
            let error = await #expect(throws: FlotillaError.self) {
                _ = try await bench.adder.process(1, timeout: .milliseconds(100))
            }
            let reason =
                "it could not be sent before the deadline: an older command of this client to \(bench.cluster.name) "
                + "still waits for its reply, and 8191 have followed it"
            #expect(error?.code == .timeout)
            #expect(error?.message == reason)
            let item = try #require(held.value)
            let applied = try #require(leader.value).apply(item)
            guard case .bytes(let frame) = bench.cluster.results([applied], from: bench.nodes[0]) else { return }
            await bench.nodes[0].broadcast(frame)
            await wait(until: 0)
            #expect(await bench.sum() == 12_288)
        }
    }
}

extension TestCluster {
    /// The same cluster with another identity.
    fileprivate func with(_ id: ClusterID) -> TestCluster {
        var other = self
        other.id = id
        return other
    }
}

extension Received {
    /// Whether it is a keep-alive.
    fileprivate var keepsSession: Bool {
        if case .request(.keepSessions(_, [1])) = self { true } else { false }
    }
}
