import FlotillaSecurity
import FlotillaWire
import NIOCore
import NIOEmbedded
import NIOSSL
import TestSupport
import Testing

/// Tests undocumented behaviour of swift-nio-ssl and BoringSSL on which nodes and clients rely. If a test fails after a
/// dependency update, review the code that relies on the behaviour.
@Suite(.timeLimit(.minutes(1)), .realTime) struct TLSLibraryTests {
    /// A TLS client and a node's TLS handler, connected in memory.
    private struct Pair {
        let client: EmbeddedChannel
        let node: EmbeddedChannel
        /// The first three bytes that each side has sent.
        var firstBytes: [[UInt8]] = []

        init(_ settings: TLSSettings, _ client: NIOSSLContext) throws {
            self.client = EmbeddedChannel(handler: try NIOSSLClientHandler(context: client, serverHostname: nil))
            node = EmbeddedChannel(handler: settings.acceptingHandler())
            let address = try SocketAddress(unixDomainSocketPath: "/none")
            self.client.connect(to: address, promise: nil)
            node.connect(to: address, promise: nil)
        }

        /// Forwards data between the client and the node until neither has more to send.
        ///
        /// - Returns: The buffers that the client has sent, in order.
        mutating func talk() throws -> [ByteBuffer] {
            var sent: [ByteBuffer] = []
            while true {
                let (ours, theirs) = (
                    try client.readOutbound(as: ByteBuffer.self), try node.readOutbound(as: ByteBuffer.self)
                )
                if ours == nil, theirs == nil { return sent }
                for bytes in [ours, theirs].compactMap({ $0 }) where firstBytes.count < 2 {
                    firstBytes.append(Array(bytes.readableBytesView.prefix(3)))
                }
                if let ours {
                    sent.append(ours)
                    try node.writeInbound(ours)
                }
                if let theirs { try client.writeInbound(theirs) }
            }
        }
    }

    /// Returns a client TLS context with the certificate and the trusted CAs from `stage`.
    private func context(
        _ stage: CertificateStage, _ change: (inout TLSConfiguration) -> Void = { _ in }
    ) throws -> NIOSSLContext {
        func text(_ file: String) throws -> [UInt8] { Array(try stage.content(file).utf8) }
        var configuration = TLSConfiguration.makeClientConfiguration()
        configuration.certificateVerification = .noHostnameVerification
        configuration.trustRoots = .certificates(try NIOSSLCertificate.fromPEMBytes(text("ca.crt")))
        configuration.certificateChain = try NIOSSLCertificate.fromPEMBytes(text("tls.crt")).map { .certificate($0) }
        configuration.privateKey = .privateKey(try NIOSSLPrivateKey(bytes: text("tls.key"), format: .pem))
        change(&configuration)
        return try NIOSSLContext(configuration: configuration)
    }

    private func stage() async throws -> (CertificateStage, TLSSettings) {
        let stage = try CertificateStage()
        try stage.write("node/n1")
        return (stage, try TLSSettings(try await stage.credentials()))
    }

    @Test func `the third byte distinguishes TLS from the plaintext protocol in both directions`() async throws {
        let (stage, settings) = try await stage()
        var pair = try Pair(settings, context(stage))
        _ = try pair.talk()
        #expect(pair.firstBytes.count == 2 && pair.firstBytes.allSatisfy { $0[2] != 0 }, "\(pair.firstBytes)")
        var plain = ByteBuffer()
        plain.writeFrame(.hello) { $0.writeRepeatingByte(1, count: Limits.frameBytesBeforeHello - 12) }
        #expect(Array(plain.readableBytesView.prefix(3)) == [0, 16, 0])
    }

    @Test func `a node rejects a client that supports only old TLS versions`() async throws {
        let (stage, settings) = try await stage()
        var pair = try Pair(settings, context(stage) { $0.maximumTLSVersion = .tlsv12 })
        #expect(throws: NIOSSLError.self) { try pair.talk() }
    }

    /// Any unauthenticated peer can propose a curve, so a slow curve would let the peer make handshakes expensive.
    @Test func `a node rejects P-384, but accepts a client that also offers P-256`() async throws {
        let (stage, settings) = try await stage()
        var slow = try Pair(settings, context(stage) { $0.curves = [.secp384r1] })
        #expect(throws: NIOSSLError.self) { try slow.talk() }
        var both = try Pair(settings, context(stage) { $0.curves = [.secp384r1, .secp256r1] })
        _ = try both.talk()
        both.client.writeAndFlush(ByteBuffer(string: "x"), promise: nil)
        _ = try both.talk()
        #expect(try both.node.readInbound(as: ByteBuffer.self) == ByteBuffer(string: "x"))
    }

    @Test func `a TLS connection retains a buffer as large as its largest flush`() async throws {
        let (stage, settings) = try await stage()
        let slice = ByteBuffer(repeating: 1, count: 256 << 10)
        func room(flushingEach: Bool) throws -> Int {
            var pair = try Pair(settings, context(stage))
            _ = try pair.talk()
            for _ in 0..<4 {
                pair.client.write(slice, promise: nil)
                if flushingEach { pair.client.flush() }
            }
            pair.client.flush()
            #expect(try pair.talk().count == (flushingEach ? 4 : 1))
            pair.client.writeAndFlush(ByteBuffer(string: "x"), promise: nil)
            return try #require(try pair.talk().first).storageCapacity
        }
        #expect(try room(flushingEach: false) > 1 << 20)
        #expect(try room(flushingEach: true) <= 1 << 20)
    }
}
