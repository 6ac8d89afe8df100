import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

@Suite(
    "Commands of a session take effect once, however often they are sent", .timeLimit(.minutes(1)), .realTime,
    .serialized)
struct SessionTests {
    // MARK: Serial numbers

    @Test func `the lowest open serial number is that of the oldest pending command`() {
        var session = ClientSession(id: 7)
        #expect((1...3).map { _ in session.allocateSerial().serial } == [1, 2, 3])
        #expect(session.room == 8_189)
        session.close(2)
        #expect(session.lowestOpen == 1)
        session.close(1)
        #expect(session.lowestOpen == 3)
        #expect(session.allocateSerial() == CommandPrefix.Session(id: 7, serial: 4, lowestOpenSerial: 3))
        session.close(4)
        session.close(3)
        #expect(session.lowestOpen == 5 && session.room == 8_192)
    }

    @Test func `serial numbers can be allocated and closed in random order across many windows`() {
        var session = ClientSession(id: 1)
        var open: Set<UInt64> = []
        var draws = SystemRandomNumberGenerator()
        var isRight = true
        for step in 0..<50_000 {
            if session.room > 0, Bool.random(using: &draws) || open.isEmpty {
                let place = session.allocateSerial()
                open.insert(place.serial)
                isRight = isRight && place.isInOrder
            } else if let serial = open.randomElement(using: &draws) {
                open.remove(serial)
                session.close(serial)
            }
            if step % 500 == 0, let lowest = open.min() { isRight = isRight && session.lowestOpen == lowest }
        }
        #expect(isRight)
    }

    // MARK: Resending

    @Test("A command that was applied before the connection was lost is not applied again")
    func appliedBeforeTheLoss() async throws {
        let drops = Counted(3)
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    let reactions = leads(received)
                    let drop =
                        !received.commands.isEmpty
                        && drops.change {
                            $0 -= 1; return $0 >= 0
                        }
                    return drop ? [.close] : reactions
                }
            ]
        } _: { bench in
            let result = try await bench.adder.process(5)
            #expect(result.reply == 5)
            #expect(result.index == 1, "where the copy stands that took effect")
            #expect(bench.nodes[0].commands.count == 4)
            #expect(Set(bench.nodes[0].commands.map(\.body)).count == 1, "each copy has the same bytes")
            let next = try await bench.adder.process(1)
            #expect(next.reply == 6)
            let counters = await bench.client.counters()
            #expect(counters.unknowns == 0 && counters.retries == 3 && counters.sessionsOpened == 1)
        }
    }

    @Test("Commands are resent in their original order after a lost connection")
    func order() async throws {
        let lost = Counted(false)
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    if received.commands.contains(where: { $0.session?.serial == 500 }), !lost.value {
                        lost.change { $0 = true }
                        return [.close]
                    }
                    return received.commands.isEmpty || lost.value ? leads(received) : []
                }
            ]
        } _: { bench in
            let results = Counted<[Int64]>([])
            let (done, finished) = AsyncStream.makeStream(of: Void.self)
            let pipeline = bench.adder.pipeline { batch in
                for command in batch.commands {
                    // Record a failure as -1, which is never a valid sum.
                    results.change { $0.append((try? command.result.get().reply) ?? -1) }
                }
                if results.value.count == 1_000 { finished.finish() }
            }
            for number in 1...1_000 { try pipeline.submit(Int64(number), correlation: UInt64(number)) }
            for await _ in done {}
            let sums = (1...1_000).map { (number: Int) in Int64(number * (number + 1) / 2) }
            #expect(results.value == sums)
        }
    }

    @Test("Commands that a hung leader does not reply to are resent to the new leader", arguments: [false, true])
    func silentLeader(isReadLocally: Bool) async throws {
        let leads = Counted(1)
        let timeout = Duration.milliseconds(isReadLocally ? 500 : 100)
        try await Bench.with(nodes: 2, { $0.suspicionTimeout = timeout }) { cluster in
            let second = TestLeader(Adder(), of: cluster, on: cluster.nodes[1])
            return (0..<2).map { number in
                { received in
                    if case .request(.locate) = received {
                        let term = Term(UInt64(leads.value))
                        return [
                            .respond(
                                cluster.located(
                                    at: cluster.nodes[number], leader: cluster.nodes[leads.value - 1], term: term))
                        ]
                    }
                    if number == 1 { return second.react(to: received) }
                    guard received.commands.isEmpty else {
                        leads.change { $0 = 2 }
                        return []
                    }
                    return second.react(to: received)
                }
            }
        } _: { bench in
            // Run local queries concurrently. Their results must not count as signs of a working leader, because any
            // member can return them.
            let reader = Task {
                while isReadLocally, !Task.isCancelled {
                    _ = try? await bench.adder.query(Nothing(), consistency: .local)
                }
            }
            defer { reader.cancel() }
            let result = try await bench.adder.process(5)
            #expect(result.reply == 5)
            #expect(bench.nodes.map(\.commands.count) == [1, 1])
            #expect(await bench.client.counters().retries == 1)
        }
    }

    @Test("A session command is resent after a rejection with outcomeUnknown, and is applied once")
    func unknownOutcome() async throws {
        let refusals = Counted(2)
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    let reactions = leads(received)
                    guard !received.commands.isEmpty,
                        refusals.countDown()
                    else {
                        return reactions
                    }
                    return [cluster.rejections(received.commands, .outcomeUnknown, from: cluster.nodes[0])]
                }
            ]
        } _: { bench in
            #expect(await bench.sum(adding: 5) == 5)
            #expect(await bench.sum() == 5)
        }
    }

    @Test("A permanent rejection yields outcomeUnknown if an earlier attempt may have been applied")
    func refusedAfterLoss() async throws {
        let drops = Counted(1)
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    if received.commands.isEmpty { return leads(received) }
                    if drops.countDown() {
                        return [.close]
                    }
                    return [cluster.rejections(received.commands, .halted, from: cluster.nodes[0])]
                }
            ]
        } _: { bench in
            #expect(await code { _ = try await bench.adder.process(1) } == .outcomeUnknown)
            #expect(await code { _ = try await bench.adder.process(1) } == .halted)
        }
    }

    @Test("A replyGone rejection is passed on to the caller")
    func replyGone() async throws {
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    if received.commands.isEmpty { return leads(received) }
                    return [cluster.rejections(received.commands, .replyGone, from: cluster.nodes[0])]
                }
            ]
        } _: { bench in
            #expect(await code { _ = try await bench.adder.process(1) } == .replyGone)
        }
    }
}
