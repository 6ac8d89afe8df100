import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// Adds numbers, and sends numbers to sessions.
private struct Teller: StateMachine {
    var sum: Int64 = 0
    init(configuration: MachineConfiguration) {}
    init() {}
    mutating func apply(_ command: Int64, at context: ApplyContext, effects: inout Effects) -> Int64 {
        sum &+= command
        return sum
    }
    func answer(_ query: Nothing, at context: QueryContext) -> Int64 { sum }
    typealias Message = Int64
    typealias AuxCommand = Int64
    typealias AuxReply = Int64
}

@Suite("Messages of a cluster to its clients' sessions", .timeLimit(.minutes(1)), .realTime, .serialized)
struct MessageTests {
    private func message(_ number: Int64, mark: MessageMark = []) -> SessionEvents.Event {
        .message(ByteBuffer(integer: number, endianness: .little), mark)
    }

    private func frame(
        _ events: SessionEvents.Event..., from node: TestNode, in bench: Bench, session: UInt64 = 1
    ) -> ByteBuffer {
        var buffer = ByteBuffer()
        buffer.writeFrame(.sessionEvents) { buffer in
            SessionEvents(server: bench.cluster.uid(node), session: SessionID(session), events: events)
                .encode(into: &buffer)
        }
        return buffer
    }

    /// A short text for the next message.
    private func next(_ messages: inout SessionMessages<Teller>.Iterator) async -> String {
        do {
            switch try await messages.next() {
            case .message(let number, let mark): return "\(number)\(mark.contains(.event) ? "!" : "")"
            case .applied(let correlation, let index, let reply): return "\(correlation) at \(index): \(reply)"
            case .interrupted: return "a gap"
            case .sessionChanged(let session): return "session \(session)"
            case nil: return "the end"
            }
        } catch {
            return "\(error.code)"
        }
    }

    /// Sends messages that no listener takes yet, and returns once the client has them.
    private func send(_ count: Int, in bench: Bench) async {
        var frames = ByteBuffer()
        for _ in 0..<count { frames.writeImmutableBuffer(frame(message(5), from: bench.nodes[0], in: bench)) }
        await bench.nodes[0].broadcast(frames)
        // The answer comes after the messages.
        #expect(await bench.sum() == 0)
    }

    /// The last message before the end.
    private func last(of messages: SessionMessages<Teller>) async -> String {
        var taken = messages.makeAsyncIterator()
        var last = ""
        while true {
            let message = await next(&taken)
            if message == "the end" { return last }
            last = message
        }
    }

    @Test func `every listener gets all messages in order, until the client is shut down`() async throws {
        try await Bench.with {
            [$0.leads(Teller())]
        } _: { bench in
            let teller = bench.client.cluster(bench.cluster.name, of: Teller.self)
            let (session, messages) = try await teller.messages()
            let (_, others) = try await teller.messages()
            #expect(session == SessionID(1))
            let node = bench.nodes[0]
            await node.broadcast(frame(message(5), message(6, mark: .event), from: node, in: bench))
            let reply = ByteBuffer(integer: Int64(9), endianness: .little)
            await node.broadcast(frame(.applied(correlation: 3, index: 12, reply: reply), from: node, in: bench))
            await node.broadcast(frame(message(7), from: node, in: bench, session: 2))
            await node.broadcast(frame(.message(ByteBuffer(string: "x"), []), message(8), from: node, in: bench))
            for stream in [messages, others] {
                var taken = stream.makeAsyncIterator()
                for expected in ["5", "6!", "3 at 12: 9", "malformed", "8"] {
                    let found = await next(&taken)
                    #expect(found == expected)
                }
            }
            var last = messages.makeAsyncIterator()
            await bench.client.shutdown()
            #expect(await next(&last) == "the end")
        }
    }

    @Test(arguments: [0, 8_192])
    func `listeners learn that the cluster was deleted, however many messages they have not taken`(
        unread: Int
    ) async throws {
        let isGone = Counted(false)
        try await Bench.with { cluster in
            let leads = cluster.leads(Teller())
            return [
                { received in
                    guard isGone.value, case .request(let request) = received else { return leads(received) }
                    let code: FlotillaError.Code =
                        if case .locate = request { .unknownCluster } else { .unknownServer }
                    return [.respond(.error(FlotillaError(code, "it is gone")))]
                }
            ]
        } _: { bench in
            let (_, messages) = try await bench.client.cluster(bench.cluster.name, of: Teller.self).messages()
            await send(unread, in: bench)
            isGone.change { $0 = true }
            await bench.nodes[0].dropConnections()
            try await bench.clientHas { _, cluster in cluster.listeners.isEmpty }
            #expect(await last(of: messages) == "unknown_cluster")
        }
    }

    @Test func `the next leader learns the connection of the session's client`() async throws {
        let leads = Counted(0)
        try await Bench.with(nodes: 2) { cluster in
            let leader = TestLeader(Teller(), of: cluster, on: cluster.nodes[0])
            return (0..<2).map { number in
                { received in
                    guard case .request(.locate) = received else { return leader.react(to: received) }
                    return [
                        .respond(
                            cluster.located(
                                at: cluster.nodes[number], leader: cluster.nodes[leads.value],
                                term: Term(UInt64(leads.value) + 1)))
                    ]
                }
            }
        } _: { bench in
            let teller = bench.client.cluster(bench.cluster.name, of: Teller.self)
            let (_, messages) = try await teller.messages()
            leads.change { $0 = 1 }
            await bench.nodes[0].broadcast(frame(.deposed, from: bench.nodes[0], in: bench))
            await bench.nodes[1].wait { $0.contains(where: \.isKeep) }
            await bench.nodes[1].broadcast(frame(message(4), from: bench.nodes[1], in: bench))
            var taken = messages.makeAsyncIterator()
            #expect(await next(&taken) == "a gap")
            #expect(await next(&taken) == "4")
            // The same happens when the connection is lost.
            await bench.nodes[1].dropConnections()
            await bench.nodes[1].wait { $0.count(where: \.isKeep) == 2 }
            #expect(await next(&taken) == "a gap")
        }
    }

    @Test func `listening after a lost connection attaches the session at once and reports the gap`()
        async throws
    {
        try await Bench.with {
            [$0.leads(Teller())]
        } _: { bench in
            let teller = bench.client.cluster(bench.cluster.name, of: Teller.self)
            _ = try await teller.process(1)
            await bench.nodes[0].dropConnections()
            _ = try await teller.process(1)
            let (_, messages) = try await teller.messages()
            await bench.nodes[0].wait { $0.contains(where: \.isKeep) }
            var taken = messages.makeAsyncIterator()
            #expect(await next(&taken) == "a gap")
        }
    }

    @Test(arguments: [0, 8_192])
    func `listeners learn of the new session after one has ended, however many messages they have not taken`(
        unread: Int
    ) async throws {
        let isOver = Counted(false)
        try await Bench.with { cluster in
            let leads = cluster.leads(Teller())
            return [
                { received in
                    if case .request(.keepSessions(_, [1])) = received, isOver.value {
                        return [.respond(.error(FlotillaError(.sessionExpired, "it is gone")))]
                    }
                    return leads(received)
                }
            ]
        } _: { bench in
            let teller = bench.client.cluster(bench.cluster.name, of: Teller.self)
            let (session, messages) = try await teller.messages()
            #expect(session == SessionID(1))
            await send(unread, in: bench)
            isOver.change { $0 = true }
            await bench.nodes[0].dropConnections()
            try await bench.clientHas { _, cluster in cluster.session.current?.id == 2 }
            await bench.client.shutdown()
            #expect(await last(of: messages) == "session 2")
        }
    }

    @Test func `a listener that is too slow finds a gap where messages are missing`() async throws {
        try await Bench.with {
            [$0.leads(Teller())]
        } _: { bench in
            let (_, messages) = try await bench.client.cluster(bench.cluster.name, of: Teller.self).messages()
            await send(8_194, in: bench)
            #expect(await bench.client.counters().droppedMessages == 2)
            await bench.client.shutdown()
            #expect(await last(of: messages) == "a gap")
        }
    }

    @Test func `a client without sessions takes no messages`() async throws {
        try await Bench.with({ $0.exactlyOnce = false }) {
            [$0.leads(Teller())]
        } _: { bench in
            let teller = bench.client.cluster(bench.cluster.name, of: Teller.self)
            #expect(await code { _ = try await teller.messages() } == .invalidArgument)
        }
    }

    @Test func `the auxiliary part of a member gets commands with and without a reply`() async throws {
        try await Bench.with {
            [$0.leads(Teller())]
        } _: { bench in
            let teller = bench.client.cluster(bench.cluster.name, of: Teller.self)
            let leaders = try await teller.askAux(41)
            let named = try await teller.askAux(42, on: bench.nodes[0].name)
            #expect(leaders == 41 && named == 42)
            try await teller.tellAux(43)
            let stranger = try NodeName("stranger")
            #expect(await code { _ = try await teller.askAux(1, on: stranger) } == .unknownMember)
        }
    }

    @Test func `a command to the auxiliary part was carried out if only its reply can't be decoded`() async throws {
        try await Bench.with { cluster in
            let leads = cluster.leads(Teller())
            return [
                { received in
                    guard case .request(.auxCommand) = received else { return leads(received) }
                    return [.respond(.auxReply(ByteBuffer(string: "x")))]
                }
            ]
        } _: { bench in
            let teller = bench.client.cluster(bench.cluster.name, of: Teller.self)
            #expect(await code { _ = try await teller.askAux(41) } == .replyGone)
        }
    }

    @Test func `a command to the auxiliary part may have been carried out if no answer came`() async throws {
        try await Bench.with { cluster in
            let leads = cluster.leads(Teller())
            return [{ received in if case .request(.auxCommand) = received { [] } else { leads(received) } }]
        } _: { bench in
            let teller = bench.client.cluster(bench.cluster.name, of: Teller.self)
            let (node, patience) = (bench.nodes[0].name, Duration.milliseconds(300))
            #expect(await code { _ = try await teller.askAux(41, timeout: patience) } == .outcomeUnknown)
            #expect(await code { _ = try await teller.askAux(42, on: node, timeout: patience) } == .outcomeUnknown)
            #expect(await code { try await teller.tellAux(43, on: node, timeout: patience) } == .outcomeUnknown)
        }
    }
}

extension Received {
    /// Whether it is a keep-alive.
    fileprivate var isKeep: Bool {
        if case .request(.keepSessions) = self { true } else { false }
    }
}
