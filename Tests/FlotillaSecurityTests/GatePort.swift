import FlotillaWire
import NIOCore
import NIOEmbedded
import NIOSSL

@testable import FlotillaSecurity

/// An in-memory listening port whose connections pass through a `ConnectionGate`.
final class GatePort {
    /// The application handler after the gate, which records the peer's name and the received bytes.
    final class User: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer
        var isOpen = false
        var bytes: [UInt8] = []
        var name: CertifiedName?
        let boundary: TLSBoundary?

        init(_ boundary: TLSBoundary?) { self.boundary = boundary }

        func channelActive(context: ChannelHandlerContext) {
            isOpen = true
            name = boundary?.name
        }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            bytes += Array(unwrapInboundIn(data).readableBytesView)
        }
    }

    let loop = EmbeddedEventLoop()
    let settings: TLSSettings
    private(set) var users: [User] = []
    private(set) var failures: [String] = []
    private(set) var pauses: [Bool] = []
    private let refusal: FlotillaError?
    private let limits: HandshakeQueue.Limits
    private(set) lazy var queue = HandshakeQueue(on: loop, limits: limits) { self.pauses.append($0) }

    /// Creates a port on an embedded event loop. Only the creating thread may use the port.
    init(
        _ settings: TLSSettings, refusing refusal: FlotillaError? = nil,
        limits: HandshakeQueue.Limits = HandshakeQueue.Limits()
    ) {
        self.settings = settings
        self.refusal = refusal
        self.limits = limits
        // The clock starts at zero, but the queue computes times in the past.
        loop.advanceTime(by: .hours(1))
    }

    func accept() throws -> EmbeddedChannel {
        let policy = ConnectionGate.Policy(
            settings: { self.settings }, refusalOfPlain: { self.refusal },
            user: { boundary in
                let user = User(boundary)
                self.users.append(user)
                return user
            }, failed: { self.failures.append($1) })
        let channel = EmbeddedChannel(handler: ConnectionGate(queue: queue, policy: policy), loop: loop)
        channel.connect(to: try SocketAddress(unixDomainSocketPath: "/none"), promise: nil)
        return channel
    }

    /// Returns an in-memory TLS client with a certificate for `name` from `authority`.
    func client(_ name: String, _ authority: CertificateAuthority) throws -> EmbeddedChannel {
        let files = try CertificateStage(authority: authority)
        try files.write(name)
        func bytes(_ file: String) throws -> [UInt8] { Array(try files.content(file).utf8) }
        var configuration = TLSConfiguration.makeClientConfiguration()
        configuration.certificateVerification = .noHostnameVerification
        configuration.trustRoots = .certificates(try NIOSSLCertificate.fromPEMBytes(bytes("ca.crt")))
        configuration.certificateChain = try NIOSSLCertificate.fromPEMBytes(bytes("tls.crt")).map { .certificate($0) }
        configuration.privateKey = .privateKey(try NIOSSLPrivateKey(bytes: bytes("tls.key"), format: .pem))
        let client = EmbeddedChannel(
            handler: try NIOSSLClientHandler(context: NIOSSLContext(configuration: configuration), serverHostname: nil),
            loop: loop)
        client.connect(to: try SocketAddress(unixDomainSocketPath: "/none"), promise: nil)
        return client
    }

    /// Forwards data between the client and the node until `holds` returns `true`, for at most 20 seconds.
    func talk(_ client: EmbeddedChannel, _ node: EmbeddedChannel, until holds: () -> Bool) throws {
        let deadline = ContinuousClock.now + .seconds(20)
        while !holds(), ContinuousClock.now < deadline {
            while let bytes = try client.readOutbound(as: ByteBuffer.self) { try node.writeInbound(bytes) }
            // Advance the clock, because the handshake queue runs its steps as scheduled tasks.
            loop.advanceTime(by: .milliseconds(10))
            while let bytes = try node.readOutbound(as: ByteBuffer.self) { try client.writeInbound(bytes) }
        }
    }

    /// Closes the channels, and advances the clock past the timeout for the peer's TLS `close_notify`.
    func close(_ channels: EmbeddedChannel...) {
        for channel in channels { channel.close(promise: nil) }
        loop.advanceTime(by: .seconds(10))
    }
}

extension CertificateStage {
    /// Issues a certificate for the node `n1`, and returns TLS settings that use the certificate.
    func nodeSettings() async throws -> TLSSettings {
        try write("node/n1")
        return try TLSSettings(try await credentials())
    }
}
