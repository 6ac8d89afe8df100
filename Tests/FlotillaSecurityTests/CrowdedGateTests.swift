import FlotillaWire
import NIOCore
import NIOEmbedded
import TestSupport
import Testing

@testable import FlotillaSecurity

/// Tests `ConnectionGate` with many unauthenticated connections, and with invalid input.
@Suite(.timeLimit(.minutes(1)), .realTime) struct CrowdedGateTests {
    /// The first record of an incomplete TLS handshake, after which the node waits for more data.
    private let beginning = ByteBuffer(bytes: [22, 3, 1, 0, 1, 1])

    @Test func `a node stops accepting connections while most handshakes are making progress`() async throws {
        var limits = HandshakeQueue.Limits()
        limits.connections = 8
        let port = GatePort(try await CertificateStage().nodeSettings(), limits: limits)
        var channels: [EmbeddedChannel] = []
        for _ in 0..<7 {
            #expect(port.pauses.isEmpty)
            let channel = try port.accept()
            try channel.writeInbound(beginning)
            channels.append(channel)
        }
        #expect(port.pauses == [true] && channels.allSatisfy(\.isActive))
        // Let the node process the handshakes. The peers never respond, so the node must resume accepting.
        let deadline = ContinuousClock.now + .seconds(20)
        while port.pauses.last == true, ContinuousClock.now < deadline { port.loop.advanceTime(by: .milliseconds(10)) }
        #expect(port.pauses == [true, false])
        port.loop.advanceTime(by: .seconds(10))
        #expect(!channels.contains(where: \.isActive) && port.queue.count == 0)
    }

    @Test func `a client can connect among many connections that never complete a handshake`() async throws {
        let stage = try CertificateStage()
        var limits = HandshakeQueue.Limits()
        limits.connections = 128
        let port = GatePort(try await stage.nodeSettings(), limits: limits)
        var channels: [EmbeddedChannel] = []
        for number in 0..<1_000 {
            // Wait while accepting is paused, as a real listener would.
            while port.pauses.last == true { port.loop.advanceTime(by: .milliseconds(10)) }
            let channel = try port.accept()
            if number % 2 == 0 { try channel.writeInbound(beginning) }
            channels.append(channel)
        }
        #expect(port.queue.count <= 128 && !port.users.contains(where: \.isOpen))
        let (client, node) = (try port.client("client/app", stage.authority), try port.accept())
        try port.talk(client, node) { port.users.contains(where: \.isOpen) }
        #expect(try port.users.filter(\.isOpen).map(\.name) == [CertifiedName("client/app")])
        port.close(client, node)
        #expect(port.queue.count == 0 && !channels.contains(where: \.isActive))
    }

    @Test func `random bytes never open a connection, either before or during a handshake`() async throws {
        let stage = try CertificateStage()
        let port = GatePort(try await stage.nodeSettings(), refusing: FlotillaError(.forbidden, "set certs-dir"))
        let client = try port.client("client/app", stage.authority)
        let hello = Array(try #require(try client.readOutbound(as: ByteBuffer.self)).readableBytesView)
        var random = Numbers()
        var channels: [EmbeddedChannel] = []
        for round in 0..<300 {
            var bytes = hello
            switch round % 3 {
            case 0: bytes[Int(random.next() % UInt64(hello.count))] ^= 1 << UInt8(random.next() % 8)
            case 1: bytes = (0..<random.next() % 600).map { _ in UInt8(truncatingIfNeeded: random.next()) }
            // Keep the valid record header, and replace the record's contents with random bytes.
            default: for place in 5..<hello.count { bytes[place] = UInt8(truncatingIfNeeded: random.next()) }
            }
            let channel = try port.accept()
            // Ignore errors, because rejecting the input is a correct result.
            _ = try? channel.writeInbound(ByteBuffer(bytes: bytes))
            port.loop.advanceTime(by: .milliseconds(10))
            channels.append(channel)
        }
        port.close(client)
        #expect(port.queue.count == 0 && !channels.contains(where: \.isActive))
        #expect(port.users.filter(\.isOpen).isEmpty)
    }

    /// A pseudo-random generator with a fixed seed, so that every run uses the same numbers.
    private struct Numbers {
        private var state: UInt64 = 7
        mutating func next() -> UInt64 {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return state >> 20
        }
    }
}
