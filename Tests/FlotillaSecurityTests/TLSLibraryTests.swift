import FlotillaSecurity
import FlotillaWire
import Foundation
import NIOCore
import NIOEmbedded
import NIOSSL
import TestSupport
import Testing

/// What swift-nio-ssl and BoringSSL do beyond their documentation, and what nodes and clients are built on. When one of these
/// fails after an update, look at who relies on it.
@Suite(.timeLimit(.minutes(1)), .realTime) struct TLSLibraryTests {
    /// A client and a node without a network.
    private struct Pair {
        let client: EmbeddedChannel
        let node: EmbeddedChannel
        /// The first bytes that each side has sent.
        var firstBytes: [[UInt8]] = []

        init(_ settings: TLSSettings, _ client: NIOSSLContext) throws {
            self.client = EmbeddedChannel(handler: try NIOSSLClientHandler(context: client, serverHostname: nil))
            node = EmbeddedChannel(handler: settings.acceptingHandler())
            let address = try SocketAddress(unixDomainSocketPath: "/none")
            self.client.connect(to: address, promise: nil)
            node.connect(to: address, promise: nil)
        }

        /// Hands on what both have to say until they are silent.
        ///
        /// - Returns: what the client has sent, piece by piece.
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

    /// A client's context that trusts the node, and has a certificate.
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

    @Test func `the third byte tells TLS from today's protocol, in both directions`() async throws {
        let (stage, settings) = try await stage()
        var pair = try Pair(settings, context(stage))
        _ = try pair.talk()
        #expect(pair.firstBytes.count == 2 && pair.firstBytes.allSatisfy { $0[2] != 0 }, "\(pair.firstBytes)")
        var plain = ByteBuffer()
        plain.writeFrame(.hello) { $0.writeRepeatingByte(1, count: Limits.frameBytesBeforeHello - 12) }
        #expect(Array(plain.readableBytesView.prefix(3)) == [0, 16, 0])
    }

    @Test func `nodes refuse old versions of TLS`() async throws {
        let (stage, settings) = try await stage()
        var pair = try Pair(settings, context(stage) { $0.maximumTLSVersion = .tlsv12 })
        #expect(throws: NIOSSLError.self) { try pair.talk() }
    }

    /// Whoever reaches the port chooses what a handshake costs the node.
    @Test func `nodes compute with no slow curve, and others may propose a fast one after that`() async throws {
        let (stage, settings) = try await stage()
        var slow = try Pair(settings, context(stage) { $0.curves = [.secp384r1] })
        #expect(throws: NIOSSLError.self) { try slow.talk() }
        var both = try Pair(settings, context(stage) { $0.curves = [.secp384r1, .secp256r1] })
        _ = try both.talk()
        both.client.writeAndFlush(ByteBuffer(string: "x"), promise: nil)
        _ = try both.talk()
        #expect(try both.node.readInbound(as: ByteBuffer.self) == ByteBuffer(string: "x"))
    }

    @Test func `a connection keeps a buffer for the most that was ever flushed at once`() async throws {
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

    /// Nobody verifies it again for up to a week, so a certificate may have expired since.
    @Test(.requires("openssl"))
    func `a resumed session still has its certificate, whose time can be looked at`() async throws {
        let stage = try CertificateStage()
        try stage.write("node/n1")
        let listener = try await TLSListener(try TLSSettings(try await stage.credentials()))
        var seen = listener.seen.makeAsyncIterator()
        try stage.write("client/app")
        #expect(try openssl(stage, listener.address, "-sess_out").contains("New, TLSv1.3"))
        #expect(try await seen.next()?.get() == CertifiedName("client/app"))
        #expect(try openssl(stage, listener.address, "-sess_in").contains("Reused, TLSv1.3"))
        #expect(try await seen.next()?.get() == CertifiedName("client/app"))
        try await listener.close()

        let certificate = try #require(try NIOSSLCertificate.fromPEMBytes(Array(stage.content("tls.crt").utf8)).first)
        let expiry = try await stage.credentials().expiry
        #expect(throws: CertificateProblem.expired(expiry)) {
            try certificate.certifiedName(at: expiry.addingTimeInterval(1))
        }
    }

    /// Runs a client that keeps sessions, until the other side closes.
    private func openssl(_ stage: CertificateStage, _ address: NodeAddress, _ session: String) throws -> String {
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
        process.arguments =
            ["openssl", "s_client", "-connect", "\(address)", "-ign_eof"]
            + ["-CAfile", "\(stage.path)/ca.crt", "-cert", "\(stage.path)/tls.crt", "-key", "\(stage.path)/tls.key"]
            + [session, "\(stage.path)/session"]
        let output = Pipe()
        process.standardOutput = output
        process.standardError = FileHandle.nullDevice
        process.standardInput = FileHandle.nullDevice
        try process.run()
        let text = String(decoding: output.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
        process.waitUntilExit()
        return text
    }
}
