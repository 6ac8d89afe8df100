import FlotillaWire
import NIOCore
import NIOEmbedded
import TestSupport
import Testing

@testable import FlotillaSecurity

/// Tests `ConnectionGate`, the first handler of a connection that can be plaintext or TLS.
@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct ConnectionGateTests {
    private func hello() -> ByteBuffer {
        var buffer = ByteBuffer()
        buffer.writeFrame(.hello) { Hello(role: .client(1)).encode(into: &$0) }
        return buffer
    }

    @Test func `a plaintext connection passes unchanged, even if it arrives byte by byte`() async throws {
        let port = GatePort(try await CertificateStage().nodeSettings())
        let channel = try port.accept()
        let hello = hello()
        for byte in hello.readableBytesView { try channel.writeInbound(ByteBuffer(bytes: [byte])) }
        #expect(port.users.count == 1 && port.users[0].isOpen && port.users[0].name == nil)
        #expect(port.users[0].bytes == Array(hello.readableBytesView))
        #expect(port.queue.count == 0)
        #expect(throws: (any Error).self) { try channel.pipeline.syncOperations.handler(type: ConnectionGate.self) }
        _ = try? channel.finish()
    }

    @Test func `a port that requires TLS sends an error to a plaintext connection`() async throws {
        let refusal = FlotillaError(.forbidden, "set certs-dir")
        let port = GatePort(try await CertificateStage().nodeSettings(), refusing: refusal)
        let channel = try port.accept()
        try channel.writeInbound(hello())
        let answer = try #require(try channel.readOutbound(as: ByteBuffer.self))
        var reader = WireReader(try #require(answer.getSlice(at: 16, length: answer.readableBytes - 16)))
        #expect(answer.getInteger(at: 4) == FrameType.error.rawValue)
        #expect(try FlotillaError(from: &reader) == refusal)
        #expect(!channel.isActive && port.users.isEmpty && port.queue.count == 0)
    }

    @Test(arguments: [[22, 3, 1, 255, 255], [71, 69, 84, 32, 47, 32], [1, 2, 3, 0, 0]] as [[UInt8]])
    func `a connection that is neither TLS nor Flotilla's protocol is closed`(bytes: [UInt8]) async throws {
        let port = GatePort(try await CertificateStage().nodeSettings())
        let channel = try port.accept()
        try channel.writeInbound(ByteBuffer(bytes: bytes))
        #expect(!channel.isActive && port.users.isEmpty && port.queue.count == 0)
        #expect(port.failures == ["it speaks neither Flotilla's protocol nor TLS"])
    }

    @Test func `an idle connection is closed after five seconds, and is logged only if it sent data`() async throws {
        let port = GatePort(try await CertificateStage().nodeSettings())
        let (silent, slow) = (try port.accept(), try port.accept())
        try slow.writeInbound(ByteBuffer(bytes: [22, 3, 1]))
        port.loop.advanceTime(by: .milliseconds(4_900))
        #expect(silent.isActive && slow.isActive)
        port.loop.advanceTime(by: .milliseconds(200))
        #expect(!silent.isActive && !slow.isActive && port.queue.count == 0)
        #expect(port.failures.count == 1)
    }

    @Test func `at the connection limit, the connection that has been idle longest is closed`() async throws {
        var limits = HandshakeQueue.Limits()
        limits.connections = 2
        let port = GatePort(try await CertificateStage().nodeSettings(), limits: limits)
        let channels = try (0..<3).map { _ in try port.accept() }
        #expect(channels.map(\.isActive) == [false, true, true])
        #expect(port.pauses.isEmpty)
        for channel in channels { _ = try? channel.finish() }
    }

    @Test func `after the handshake, the node knows the client's name and receives all its data`() async throws {
        let stage = try CertificateStage()
        let port = GatePort(try await stage.nodeSettings())
        let (client, node) = (try port.client("client/app", stage.authority), try port.accept())
        // Send more than the handshake size limit, which must not apply to data that directly follows the handshake.
        let sent = [UInt8](repeating: 5, count: 100_000)
        client.writeAndFlush(ByteBuffer(bytes: sent), promise: nil)
        try port.talk(client, node) { port.users.first?.bytes.count == sent.count }
        #expect(try port.users.map(\.name) == [CertifiedName("client/app")])
        #expect(port.users.first?.bytes == sent)
        #expect(port.queue.count == 0 && port.failures.isEmpty)
        port.close(client, node)
        #expect(!client.isActive && !node.isActive)
    }

    @Test func `a socket error during the handshake is reported with a readable message`() throws {
        let loop = EmbeddedEventLoop()
        let boundary = TLSBoundary(on: loop) { _ in nil }
        let channel = EmbeddedChannel(handler: boundary, loop: loop)
        var told = ""
        boundary.opened.assumeIsolated().whenFailure { told = "\($0)" }
        channel.pipeline.fireErrorCaught(IOError(errnoCode: 104, reason: "read"))
        #expect(told == "the connection broke before it was encrypted")
        #expect(!channel.isActive)
        _ = try? channel.finish()
    }

    @Test func `data that arrives after a TLS connection was closed is dropped`() async throws {
        let stage = try CertificateStage()
        let port = GatePort(try await stage.nodeSettings())
        let (client, node) = (try port.client("client/app", stage.authority), try port.accept())
        client.writeAndFlush(ByteBuffer(string: "a"), promise: nil)
        try port.talk(client, node) { port.users.first?.bytes.count == 1 }
        client.writeAndFlush(ByteBuffer(string: "b"), promise: nil)
        let late = try #require(try client.readOutbound(as: ByteBuffer.self))
        node.close(promise: nil)
        try node.writeInbound(late)
        #expect(port.users.first?.bytes == Array("a".utf8))
        port.close(client, node)
        #expect(!client.isActive && !node.isActive)
    }
}

/// Tests the share of an event loop's time that TLS handshakes may use.
@Suite struct HandshakeBudgetTests {
    @Test func `handshakes that never succeed are limited to a quarter of the time`() {
        var now = NIODeadline.uptimeNanoseconds(1_000_000_000)
        var budget = HandshakeBudget(at: now)
        let (start, step) = (now, TimeAmount.microseconds(400))
        var steps: Int64 = 0
        while now < start + .seconds(1) {
            now = max(now, budget.next) + step
            budget.spend(step, at: now)
            steps += 1
        }
        #expect((600...680).contains(steps), "\(steps) steps of 0.4 ms in a second")
    }

    @Test func `successful handshakes are not delayed`() {
        var now = NIODeadline.uptimeNanoseconds(1_000_000_000)
        var budget = HandshakeBudget(at: now)
        for _ in 0..<1_000 {
            #expect(budget.next <= now)
            now = now + .microseconds(400)
            budget.spend(.microseconds(400), at: now)
            budget.giveBack(.microseconds(400), at: now)
        }
    }
}
