import FlotillaSecurity
import FlotillaWire
import Foundation
import NIOCore
import NIOPosix
import NIOSSL
import NIOTLS
import Synchronization

/// A TLS test server that requires client certificates. After each handshake, the server sends one byte and closes the
/// connection.
final class TLSListener: Sendable {
    private let channel: any Channel
    /// For each connection, the name in the client's certificate, or the error that ended the handshake.
    let seen: AsyncStream<Result<CertifiedName, any Error>>

    var address: NodeAddress { NodeAddress(host: "127.0.0.1", port: UInt16(channel.localAddress?.port ?? 0)) }

    /// Starts listening on a free local port.
    ///
    /// - Parameter settings: The TLS settings, or `nil` to imitate a node without TLS.
    init(_ settings: TLSSettings?) async throws {
        let (seen, sink) = AsyncStream.makeStream(of: Result<CertifiedName, any Error>.self)
        self.seen = seen
        channel = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    let pipeline = channel.pipeline.syncOperations
                    guard let settings else { return try pipeline.addHandler(PlainNode()) }
                    try pipeline.addHandler(settings.acceptingHandler())
                    try pipeline.addHandler(Witness(greets: true) { sink.yield($0) })
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
    }

    func close() async throws { try await channel.close().get() }
}

/// The outcome of one outgoing TLS connection, as the client sees it.
struct Dialled {
    /// The name in the server's certificate, or `nil` if the handshake failed.
    var name: CertifiedName?
    /// The reason why the client rejected the server's certificate, if it did.
    var refusedHere: String?
    /// The error that ended the connection before any data arrived, if any.
    var error: (any Error)?

    /// Connects, and waits for the first byte or for an error.
    init(_ settings: TLSSettings, to address: NodeAddress) async throws {
        let refusal = Refusal()
        let (results, sink) = AsyncStream.makeStream(of: Result<CertifiedName, any Error>.self)
        let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    let handler = try settings.diallingHandler(to: address) { text in
                        refusal.text.withLock { $0 = text }
                    }
                    try channel.pipeline.syncOperations.addHandler(handler)
                    try channel.pipeline.syncOperations.addHandler(Witness(greets: false) { sink.yield($0) })
                }
            }
            .connect(host: address.host, port: Int(address.port)).get()
        reading: for await result in results {
            switch result {
            case .success(let name):
                // The name is reported twice, after the handshake and when the first byte arrives. Stop at the second
                // report.
                if self.name != nil { break reading }
                self.name = name
            case .failure(let error):
                self.error = error
                break reading
            }
        }
        try? await channel.close().get()
        refusedHere = refusal.text.withLock { $0 }
    }

    private final class Refusal: Sendable {
        let text = Mutex<String?>(nil)
    }
}

/// Reports the name in the peer's certificate, or an error. On the server side, the handler reports once per
/// connection. On the client side, it reports after the handshake, on every read, and when the connection closes.
private final class Witness: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer
    private let greets: Bool
    private let sink: (Result<CertifiedName, any Error>) -> Void
    private var hasTold = false

    init(greets: Bool, _ sink: @escaping (Result<CertifiedName, any Error>) -> Void) {
        self.greets = greets
        self.sink = sink
    }

    private func tell(_ result: Result<CertifiedName, any Error>) {
        if greets, hasTold { return }
        hasTold = true
        sink(result)
    }

    private func look(_ context: ChannelHandlerContext) {
        tell(
            Result {
                guard let shown = try context.pipeline.syncOperations.nioSSL_peerCertificate() else { throw Nobody() }
                return try shown.certifiedName(at: .now)
            })
    }

    private struct Nobody: Error {}

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard let event = event as? TLSUserEvent, case .handshakeCompleted = event else { return }
        look(context)
        guard greets else { return }
        context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: "x")), promise: nil)
        context.close(promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) { look(context) }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { tell(.failure(error)) }

    func channelInactive(context: ChannelHandlerContext) { tell(.failure(ChannelError.eof)) }
}

/// Imitates a node without TLS, which responds to a TLS handshake with an error frame.
private final class PlainNode: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var answer = ByteBuffer()
        answer.writeFrame(.error) { FlotillaError(.malformed, "a frame of 84214550 bytes").encode(into: &$0) }
        context.writeAndFlush(wrapOutboundOut(answer), promise: nil)
        context.close(promise: nil)
    }
}
