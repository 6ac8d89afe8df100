import FlotillaClient
import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@Suite("Retries and unknown outcomes of commands and queries", .timeLimit(.minutes(1)), .realTime, .serialized)
struct OutcomeTests {
    @Test("A command without a session has an unknown outcome if its connection is lost after sending")
    func lostAfterWrite() async throws {
        try await Bench.with({ $0.exactlyOnce = false }) { cluster in
            let leads = cluster.leads(Adder())
            return [{ $0.commands.isEmpty ? leads($0) : [.close] }]
        } _: { bench in
            #expect(await code { _ = try await bench.adder.process(1) } == .outcomeUnknown)
            // Run a query as a barrier: any resend of the command would have been sent before this query.
            _ = try await bench.adder.query(Nothing())
            #expect(bench.nodes[0].commands.count == 1)
            #expect(await bench.client.counters().unknowns == 1)
        }
    }

    @Test("An unanswered command fails with outcomeUnknown at its deadline, and the error names the leader")
    func neverAnswered() async throws {
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [{ $0.commands.isEmpty ? leads($0) : [] }]
        } _: { bench in
            try await bench.adder.openSession()
            let began = ContinuousClock.now
            await #expect {
                _ = try await bench.adder.process(1, timeout: .milliseconds(150))
            } throws: { error in
                let error = error as? FlotillaError
                return error?.code == .outcomeUnknown && error?.leader?.description == "kv@n1"
                    && error?.message.contains("no response came from kv@n1") == true
            }
            let took = ContinuousClock.now - began
            #expect(took >= .milliseconds(150))
            await bench.nodes[0].wait { $0.contains { !$0.commands.isEmpty } }
            #expect(bench.nodes[0].commands.count == 1)
        }
    }

    @Test("An unanswered query fails with timeout at its deadline, and the error names the leader")
    func queryNeverAnswered() async throws {
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    if case .queries = received { [] } else { leads(received) }
                }
            ]
        } _: { bench in
            // Open the session first, so that the leader is known and the deadline passes after the query was sent.
            try await bench.adder.openSession()
            await #expect {
                _ = try await bench.adder.query(Nothing(), timeout: .milliseconds(150))
            } throws: { error in
                let error = error as? FlotillaError
                return error?.code == .timeout && error?.leader?.description == "kv@n1"
                    && error?.message.contains("kv@n1") == true
            }
        }
    }

    @Test(
        "A command that was certainly not applied is resent until it is applied",
        arguments: [
            FlotillaError.Code.busy, .notLeader, .noLeader, .transferring, .unknownServer, .overwritten, .shuttingDown,
        ])
    func repeats(_ refusal: FlotillaError.Code) async throws {
        let refusals = Counted(3)
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    guard !received.commands.isEmpty,
                        refusals.countDown()
                    else {
                        return leads(received)
                    }
                    return [cluster.rejections(received.commands, refusal, from: cluster.nodes[0])]
                }
            ]
        } _: { bench in
            let result = try await bench.adder.process(7)
            #expect(result.reply == 7)
            #expect(bench.nodes[0].commands.count == 4)
            #expect(await bench.client.counters().retries == 3)
        }
    }

    @Test(
        "A permanent rejection is not retried", arguments: [FlotillaError.Code.halted, .malformed, .tooLarge])
    func refused(_ refusal: FlotillaError.Code) async throws {
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    if received.commands.isEmpty { return leads(received) }
                    return [cluster.rejections(received.commands, refusal, from: cluster.nodes[0])]
                }
            ]
        } _: { bench in
            #expect(await code { _ = try await bench.adder.process(1) } == refusal)
            #expect(bench.nodes[0].commands.count == 1)
        }
    }

    @Test("A command that the node rejects as busy until the deadline fails with busy")
    func busyUntilDeadline() async throws {
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    if received.commands.isEmpty { return leads(received) }
                    return [cluster.rejections(received.commands, .busy, from: cluster.nodes[0])]
                }
            ]
        } _: { bench in
            // Open the session first, so that the deadline passes after the rejections.
            try await bench.adder.openSession()
            // Repeat the attempt if the deadline passes while a retry is in flight, because that correctly yields
            // `outcomeUnknown` instead of `busy`.
            var found: FlotillaError.Code?
            var refusals: UInt64 = 0
            // Also repeat after fewer than two rejections, because a single rejection can use up the timeout on a
            // loaded host.
            for _ in 0..<5 where found == nil || found == .outcomeUnknown || refusals < 2 {
                let before = UInt64(await bench.client.counters().busyRejections)
                found = await code { _ = try await bench.adder.process(1, timeout: .milliseconds(500)) }
                refusals = UInt64(await bench.client.counters().busyRejections) - before
            }
            #expect(found == .busy)
            #expect(refusals > 1)
        }
    }

    @Test("A query is resent over a new connection after its connection is lost")
    func queryRepeated() async throws {
        let drops = Counted(1)
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    if case .queries = received,
                        drops.countDown()
                    {
                        return [.close]
                    }
                    return leads(received)
                }
            ]
        } _: { bench in
            let answer = try await bench.adder.query(Nothing())
            #expect(answer == 0)
            #expect(await bench.client.counters().retries == 1)
        }
    }

    @Test("A duplicate response is counted and ignored")
    func answeredTwice() async throws {
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    let reactions = leads(received)
                    return received.commands.isEmpty ? reactions : reactions + reactions
                }
            ]
        } _: { bench in
            for number in 1...20 {
                let result = try await bench.adder.process(1)
                #expect(result.reply == Int64(number))
            }
            #expect(await bench.client.counters().strayAnswers >= 19)
        }
    }

    @Test("A command that appears twice in one rejection frame is resent only once")
    func rejectedTwice() async throws {
        let isFirst = Counted(true)
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    guard !received.commands.isEmpty, isFirst.value else { return leads(received) }
                    isFirst.change { $0 = false }
                    return [cluster.rejections(received.commands + received.commands, .busy, from: cluster.nodes[0])]
                }
            ]
        } _: { bench in
            let result = try await bench.adder.process(7)
            #expect(result.reply == 7)
            #expect(bench.nodes[0].commands.count == 2)
            #expect(await bench.client.counters().strayAnswers == 1)
        }
    }

    @Test("A late reply to a command that timed out is not delivered to a later command")
    func lateAnswer() async throws {
        let first = Counted<Received.Item?>(nil)
        try await Bench.with { cluster in
            let leader = TestLeader(Adder(), of: cluster, on: cluster.nodes[0])
            return [
                { received in
                    guard let item = received.commands.first else { return leader.react(to: received) }
                    guard let late = first.value else {
                        first.change { $0 = item }
                        return []
                    }
                    return [
                        cluster.results([leader.apply(late)], from: cluster.nodes[0]),
                        cluster.results([leader.apply(item)], from: cluster.nodes[0]),
                    ]
                }
            ]
        } _: { bench in
            // Open the session first, so that the deadline passes after the command was sent.
            try await bench.adder.openSession()
            #expect(
                await code { _ = try await bench.adder.process(1, timeout: .milliseconds(500)) } == .outcomeUnknown)
            let result = try await bench.adder.process(10)
            #expect(result.reply == 11)
            #expect(await bench.client.counters().strayAnswers == 1)
        }
    }

    @Test("Cancellation throws CancellationError before a command is sent, and outcomeUnknown afterwards")
    func cancellation() async throws {
        let knowsLeader = Counted(false)
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    if case .request(.locate) = received, !knowsLeader.value {
                        return [.respond(cluster.located(at: cluster.nodes[0], leader: nil))]
                    }
                    return received.commands.isEmpty ? leads(received) : []
                }
            ]
        } _: { bench in
            let parked = Task { try await bench.adder.process(1, timeout: .seconds(30)) }
            await bench.nodes[0].wait { received in
                received.contains { if case .request(.locate) = $0 { true } else { false } }
            }
            parked.cancel()
            await #expect(throws: CancellationError.self) { try await parked.value }
            knowsLeader.change { $0 = true }
            let sent = Task { try await bench.adder.process(2, timeout: .seconds(30)) }
            await bench.nodes[0].wait { $0.contains { !$0.commands.isEmpty } }
            sent.cancel()
            #expect(await code { _ = try await sent.value } == .outcomeUnknown)
            #expect(bench.nodes[0].commands.count == 1)
        }
    }

    @Test("A shutdown fails sent commands with outcomeUnknown, and later commands with shuttingDown")
    func shutdown() async throws {
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [{ $0.commands.isEmpty ? leads($0) : [] }]
        } _: { bench in
            let sent = Task { try await bench.adder.process(2, timeout: .seconds(30)) }
            await bench.nodes[0].wait { $0.contains { !$0.commands.isEmpty } }
            await bench.client.shutdown()
            #expect(await code { _ = try await sent.value } == .outcomeUnknown)
            #expect(await code { _ = try await bench.adder.process(1) } == .shuttingDown)
        }
    }
}
