import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests the client's handling of connections that stay open but deliver no data.
@Suite(.timeLimit(.minutes(1)), .realTime) struct ConnectionWatchTests {
    /// A reaction that sends nothing. With an empty list of reactions, the test node would send a default response to
    /// some requests.
    private static let silence: [Reaction] = [.bytes(ByteBuffer())]

    private func ticks(
        until wanted: ConnectionWatch.Action, _ watch: inout ConnectionWatch, isInUse: Bool = true
    ) -> Int? {
        (1...1_000).first { _ in watch.tick { isInUse } == wanted }
    }

    @Test func `a silent connection is pinged after half a second, suspected after one, and replaced within four`() {
        var watch = ConnectionWatch()
        #expect([.ping, .suspect, .dial].map { ticks(until: $0, &watch) } == [4, 4, 16])
        watch.dialEnded(isWelcomed: true)
        #expect(ticks(until: .close, &watch) == 2)
    }

    @Test func `a connection is kept if it is idle, is sending a large frame, or receives data again`() {
        var watch = ConnectionWatch()
        #expect(ticks(until: .suspect, &watch, isInUse: false) == nil)
        watch.wrote(frameOf: 8 << 20)
        #expect(ticks(until: .dial, &watch) == 152)
        watch.dialEnded(isWelcomed: true)
        watch.heard()
        #expect(ticks(until: .close, &watch) == nil)
    }

    @Test func `isReceivingBulk is true only while large responses are arriving`() {
        var watch = ConnectionWatch()
        watch.heard(bytes: 100)
        #expect(!watch.isReceivingBulk)
        watch.heard(bytes: 1 << 20)
        #expect(watch.isReceivingBulk)
        _ = ticks(until: .suspect, &watch)
        #expect(!watch.isReceivingBulk)
    }

    @Test func `a command is resent over a new connection if the old connection stops responding`() async throws {
        let isStuck = Counted(false)
        try await Bench.with({ $0.suspicionTimeout = .milliseconds(100) }) { cluster in
            let leads = cluster.leads(Adder())
            let hellos = Counted(1)
            return [
                { received in
                    // Respond normally only from the second new connection on, because the client uses the first one
                    // only as a probe.
                    if case .hello = received {
                        if isStuck.value, !hellos.countDown() { isStuck.change { $0 = false } }
                        return []
                    }
                    return isStuck.value ? Self.silence : leads(received)
                }
            ]
        } _: { bench in
            #expect(await bench.sum(adding: 1) == 1)
            isStuck.change { $0 = true }
            let result = try await bench.adder.process(2, timeout: .seconds(50))
            #expect(result.reply == 3)
        }
    }

    @Test func `a client that only listens finds the new leader before its keep-alive is due`() async throws {
        let leader = Counted(0)
        try await Bench.with(nodes: 2, { $0.suspicionTimeout = .milliseconds(100) }) { cluster in
            cluster.nodes.enumerated().map { position, node in
                { received in
                    guard position >= leader.value else { return Self.silence }
                    let term = Term(UInt64(leader.value + 1))
                    return switch received {
                    case .request(.locate):
                        [.respond(cluster.located(at: node, leader: cluster.nodes[leader.value], term: term))]
                    case .request(.openSession):
                        [.respond(.sessionOpened(SessionOpened(id: 1, leaseMilliseconds: 3_600_000)))]
                    default: []
                    }
                }
            }
        } _: { bench in
            let messages = try await bench.adder.messages()
            leader.change { $0 = 1 }
            await bench.nodes[1].wait { $0.contains { if case .request(.keepSessions) = $0 { true } else { false } } }
            #expect(messages.session == SessionID(1))
        }
    }

    @Test func `local queries go to the leader until a lagging member has caught up`() async throws {
        let (isBehind, home) = (Counted(false), try NodeName("n2"))
        try await Bench.with(nodes: 2, { $0.home = home }) { cluster in
            let follows = cluster.leads(Adder(), on: cluster.nodes[1])
            let lags: TestNode.Script = { received in
                switch received {
                case .request(.locate): [.respond(cluster.located(at: cluster.nodes[1], leader: cluster.nodes[0]))]
                case .request(.awaitApplied): [.respond(isBehind.value ? .error(FlotillaError(.timeout, "")) : .done)]
                default: isBehind.value ? [] : follows(received)
                }
            }
            return [cluster.leads(Adder()), lags]
        } _: { bench in
            func answering(within time: Duration = .seconds(20)) async -> NodeName? {
                try? await bench.adder.ask(Nothing(), consistency: .local, timeout: time).name?.node
            }
            #expect(await bench.sum() == 0)
            while await answering() != home { try Task.checkCancellation() }
            isBehind.change { $0 = true }
            #expect(await answering(within: .milliseconds(300)) == nil)
            bench.adder.avoidLaggingMember()
            await bench.nodes[1].wait { $0.count { if case .request(.awaitApplied) = $0 { true } else { false } } == 2 }
            #expect(await answering() == bench.nodes[0].name)
            isBehind.change { $0 = false }
            while await answering() != home { try Task.checkCancellation() }
        }
    }
}
