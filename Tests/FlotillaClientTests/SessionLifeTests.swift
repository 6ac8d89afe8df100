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
    // MARK: Session expiry

    @Test("A command that an expired session rejected on its first attempt is resent in the next session")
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

    @Test("A command that may have been applied in an expired session is not resent in the next session")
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

    @Test("The client opens a new session with a cluster that was deleted and recreated")
    func anotherCluster() async throws {
        let isSecond = Counted(false)
        try await Bench.with { cluster in
            let other = cluster.with(ClusterID(high: 3, low: 4))
            let (first, second) = (cluster.leads(Adder()), other.leads(Adder()))
            return [
                { received in
                    guard isSecond.value else { return first(received) }
                    // Reject the old session's second command, as the new cluster's member would. The client must
                    // resend it with serial number 1 in a new session.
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

    @Test("A session of a deleted cluster is not used with a new cluster of the same name")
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
            // The query makes the client learn of the new cluster before the old cluster's `sessionOpened` response
            // arrives.
            #expect(await bench.sum() == 0)
            bench.nodes[0].release()
            #expect(await sum == 5)
            #expect(bench.nodes[0].commands.map(\.session?.id) == [1])
        }
    }

    // MARK: Opening and keep-alive

    @Test("No command is sent if no session can be opened before the deadline")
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
            // Retry until the leader's first rejection has arrived. From then on, the client reports that rejection as
            // the reason.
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

    @Test("Opening a session with a halted cluster fails with halted")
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

    @Test("A message listener gets a new session as soon as the cluster can open sessions again")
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
            // Dropping the connection triggers a keep-alive, from which the client learns that its session has expired.
            await bench.nodes[0].dropConnections()
            var taken = messages.makeAsyncIterator()
            // If no new session is opened, the suite's time limit fails the test.
            let message = try await taken.next()
            guard case .sessionChanged(let next)? = message else {
                Issue.record("there is no new session: \(String(describing: message))")
                return
            }
            #expect(next == SessionID(2))
        }
    }

    @Test("The client opens one session for all commands, keeps it alive, and closes it at shutdown")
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

    @Test("Commands wait while the session's window of serial numbers is full, and none is lost")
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
                // Count only successful commands, so that a failed command makes the test run into its time limit.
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
            // Run a query as a barrier, so that the client has sent every command that fits into the window.
            _ = try await bench.adder.query(Nothing())
            #expect(bench.nodes[0].commands.count == 8_192)
            // A command that times out while the window is full must report that reason. The final sum shows that the
            // command is never applied.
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
    /// Returns a copy of this cluster with a different cluster ID.
    fileprivate func with(_ id: ClusterID) -> TestCluster {
        var other = self
        other.id = id
        return other
    }
}

extension Received {
    /// Whether the received request is a keep-alive for session 1.
    fileprivate var keepsSession: Bool {
        if case .request(.keepSessions(_, [1])) = self { true } else { false }
    }
}
