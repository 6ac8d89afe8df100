import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// A test state machine that sums its commands, and declares `Int64` as the type of its session messages and auxiliary
/// commands.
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

@Suite("Messages from a cluster to its clients' sessions", .timeLimit(.minutes(1)), .realTime, .serialized)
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

    /// Waits for the next session message, and returns a short description of the message or the error.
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

    /// Sends `count` messages to the session, and returns once the client has buffered them. No listener reads the
    /// messages yet.
    private func send(_ count: Int, in bench: Bench) async {
        var frames = ByteBuffer()
        for _ in 0..<count { frames.writeImmutableBuffer(frame(message(5), from: bench.nodes[0], in: bench)) }
        await bench.nodes[0].broadcast(frames)
        // The result of this query follows the messages on the connection, so it proves that they have arrived.
        #expect(await bench.sum() == 0)
    }

    /// Reads all remaining messages, and returns the description of the last message.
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
            let teller = bench.client.cluster(bench.cluster.name, running: nil, of: Teller.self)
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
    func `listeners learn that the cluster was deleted, even if their buffer is full`(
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
            let (_, messages) = try await bench.client.cluster(bench.cluster.name, running: nil, of: Teller.self)
                .messages()
            await send(unread, in: bench)
            isGone.change { $0 = true }
            await bench.nodes[0].dropConnections()
            try await bench.clientHas { _, cluster in cluster.listeners.isEmpty }
            #expect(await last(of: messages) == "unknown_cluster")
        }
    }

    @Test func `the client sends a new leader a keep-alive, so that session messages resume`() async throws {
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
            let teller = bench.client.cluster(bench.cluster.name, running: nil, of: Teller.self)
            let (_, messages) = try await teller.messages()
            leads.change { $0 = 1 }
            await bench.nodes[0].broadcast(frame(.deposed, from: bench.nodes[0], in: bench))
            await bench.nodes[1].wait { $0.contains(where: \.isKeep) }
            await bench.nodes[1].broadcast(frame(message(4), from: bench.nodes[1], in: bench))
            var taken = messages.makeAsyncIterator()
            #expect(await next(&taken) == "a gap")
            #expect(await next(&taken) == "4")
            // A lost connection also causes a keep-alive and an `interrupted` notification.
            await bench.nodes[1].dropConnections()
            await bench.nodes[1].wait { $0.count(where: \.isKeep) == 2 }
            #expect(await next(&taken) == "a gap")
        }
    }

    @Test func `listening after a lost connection sends a keep-alive immediately and reports an interruption`()
        async throws
    {
        try await Bench.with {
            [$0.leads(Teller())]
        } _: { bench in
            let teller = bench.client.cluster(bench.cluster.name, running: nil, of: Teller.self)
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
    func `listeners learn of the new session after an expiry, even if their buffer is full`(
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
            let teller = bench.client.cluster(bench.cluster.name, running: nil, of: Teller.self)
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

    @Test func `a slow listener receives an interruption in place of the dropped messages`() async throws {
        try await Bench.with {
            [$0.leads(Teller())]
        } _: { bench in
            let (_, messages) = try await bench.client.cluster(bench.cluster.name, running: nil, of: Teller.self)
                .messages()
            await send(8_194, in: bench)
            #expect(await bench.client.counters().droppedMessages == 2)
            await bench.client.shutdown()
            #expect(await last(of: messages) == "a gap")
        }
    }

    @Test func `a client with sessions disabled cannot listen for messages`() async throws {
        try await Bench.with({ $0.exactlyOnce = false }) {
            [$0.leads(Teller())]
        } _: { bench in
            let teller = bench.client.cluster(bench.cluster.name, running: nil, of: Teller.self)
            #expect(await code { _ = try await teller.messages() } == .invalidArgument)
        }
    }

    @Test func `auxiliary commands can be sent to a member with and without a reply`() async throws {
        try await Bench.with {
            [$0.leads(Teller())]
        } _: { bench in
            let teller = bench.client.cluster(bench.cluster.name, running: nil, of: Teller.self)
            let leaders = try await teller.askAux(41)
            let named = try await teller.askAux(42, on: bench.nodes[0].name)
            #expect(leaders == 41 && named == 42)
            try await teller.tellAux(43)
            let stranger = try NodeName("stranger")
            #expect(await code { _ = try await teller.askAux(1, on: stranger) } == .unknownMember)
        }
    }

    @Test func `an auxiliary command whose reply cannot be decoded fails with replyGone`() async throws {
        try await Bench.with { cluster in
            let leads = cluster.leads(Teller())
            return [
                { received in
                    guard case .request(.auxCommand) = received else { return leads(received) }
                    return [.respond(.auxReply(ByteBuffer(string: "x")))]
                }
            ]
        } _: { bench in
            let teller = bench.client.cluster(bench.cluster.name, running: nil, of: Teller.self)
            #expect(await code { _ = try await teller.askAux(41) } == .replyGone)
        }
    }

    @Test func `an auxiliary command without a response fails with outcomeUnknown`() async throws {
        try await Bench.with { cluster in
            let leads = cluster.leads(Teller())
            return [{ received in if case .request(.auxCommand) = received { [] } else { leads(received) } }]
        } _: { bench in
            let teller = bench.client.cluster(bench.cluster.name, running: nil, of: Teller.self)
            // Open the session first, so that the leader is known and the deadline passes after the command was sent.
            try await teller.openSession()
            let (node, timeout) = (bench.nodes[0].name, Duration.milliseconds(300))
            #expect(await code { _ = try await teller.askAux(41, timeout: timeout) } == .outcomeUnknown)
            #expect(await code { _ = try await teller.askAux(42, on: node, timeout: timeout) } == .outcomeUnknown)
            #expect(await code { try await teller.tellAux(43, on: node, timeout: timeout) } == .outcomeUnknown)
        }
    }
}

extension Received {
    /// Whether the received request is a session keep-alive.
    fileprivate var isKeep: Bool {
        if case .request(.keepSessions) = self { true } else { false }
    }
}
