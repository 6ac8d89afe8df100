import FlotillaWire
import NIOCore
import NIOSSL
import NIOTLS

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Stands between TLS and whoever uses the connection.
///
/// For the user the connection opens only when the handshake is over, and `name` is known then. What the user writes goes on in
/// short pieces: swift-nio-ssl encrypts all that was written before a flush into one buffer, which keeps its size until the
/// connection ends.
package final class TLSBoundary: ChannelDuplexHandler {
    package typealias InboundIn = ByteBuffer
    package typealias InboundOut = ByteBuffer
    package typealias OutboundIn = ByteBuffer
    package typealias OutboundOut = ByteBuffer

    /// How much is encrypted at a time.
    static let pieceBytes = 256 << 10

    /// Whom the certificate of the other side names; `nil` until the handshake has succeeded.
    package private(set) var name: CertifiedName?
    /// Succeeds when the connection opens for its user, and fails with a `TLSFailure` if it never does.
    package let opened: EventLoopFuture<Void>

    private let openedPromise: EventLoopPromise<Void>
    /// What an error means, if it is about certificates.
    private let explain: (any Error) -> TLSFailure?
    private let identify: (NIOSSLCertificate?) throws -> CertifiedName?
    private var isOpen = false
    private var unflushedBytes = 0
    /// Whether the user has closed the connection. For the user it ends with that, as a plain one does, but TLS waits for the
    /// other side's goodbye.
    private var isClosed = false
    /// How long the handshake may take; `nil` where somebody else looks at that.
    private let limit: TimeAmount?
    private var timer: Scheduled<Void>?

    /// - Parameters:
    ///   - identify: reads the name from a verified certificate. If it throws, the connection does not open.
    ///   - explain: returns `nil` for errors that need no other words.
    init(
        on loop: any EventLoop, limit: TimeAmount? = nil,
        identify: @escaping (NIOSSLCertificate?) throws -> CertifiedName? = TLSBoundary.nameInFleet,
        explain: @escaping (any Error) -> TLSFailure?
    ) {
        self.identify = identify
        self.limit = limit
        openedPromise = loop.makePromise()
        opened = openedPromise.futureResult
        self.explain = explain
    }

    package func channelActive(context: ChannelHandlerContext) {
        // It opens for the user later.
        guard let limit else { return }
        timer = context.eventLoop.assumeIsolated().scheduleTask(in: limit) {
            self.fail(TLSFailure("it did not respond to the TLS handshake in time", isFinal: false), context)
        }
    }

    deinit {
        // It was never added, as the connection had ended by then.
        openedPromise.fail(TLSFailure("the connection was closed before it was encrypted", isFinal: false))
    }

    package func handlerRemoved(context: ChannelHandlerContext) {
        timer?.cancel()
        // This does nothing if it has opened, or failed before.
        openedPromise.fail(TLSFailure.hangUp)
    }

    package func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard let event = event as? TLSUserEvent, case .handshakeCompleted = event, !isOpen else {
            return context.fireUserInboundEventTriggered(event)
        }
        do {
            name = try identify(context.pipeline.syncOperations.nioSSL_peerCertificate())
        } catch {
            let problem = (error as? CertificateProblem)?.text("the certificate of the other side", authorities: "")
            return fail(problem.map { TLSFailure($0) } ?? error, context)
        }
        timer?.cancel()
        isOpen = true
        context.fireChannelActive()
        openedPromise.succeed()
    }

    static func nameInFleet(_ shown: NIOSSLCertificate?) throws -> CertifiedName {
        guard let shown else { throw TLSFailure("the other side has shown no certificate") }
        return try shown.certifiedName(at: .now)
    }

    /// The first error has the reason.
    private func fail(_ error: any Error, _ context: ChannelHandlerContext) {
        let text = error is IOError ? "the connection broke before it was encrypted" : "\(error)"
        openedPromise.fail(explain(error) ?? error as? TLSFailure ?? TLSFailure(text, isFinal: false))
        context.close(promise: nil)
    }

    package func errorCaught(context: ChannelHandlerContext, error: any Error) {
        guard isOpen else { return fail(error, context) }
        // Its user has told why already.
        guard !isClosed else { return context.close(promise: nil) }
        // Whoever closes a connection in a hurry does not say goodbye. A frame that was cut off is noticed anyway.
        if case .uncleanShutdown? = error as? NIOSSLError { return }
        context.fireErrorCaught(explain(error) ?? error)
    }

    package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if isOpen, !isClosed { context.fireChannelRead(data) }
    }

    package func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        isClosed = true
        context.close(mode: mode, promise: promise)
    }

    // MARK: Writing

    package func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        guard !isClosed else {
            promise?.fail(ChannelError.ioOnClosedChannel)
            return
        }
        var rest = unwrapOutboundIn(data)
        while unflushedBytes + rest.readableBytes > Self.pieceBytes,
            let piece = rest.readSlice(length: Self.pieceBytes - unflushedBytes)
        {
            context.write(wrapOutboundOut(piece), promise: nil)
            flush(context: context)
        }
        unflushedBytes += rest.readableBytes
        context.write(wrapOutboundOut(rest), promise: promise)
    }

    package func flush(context: ChannelHandlerContext) {
        unflushedBytes = 0
        if !isClosed { context.flush() }
    }
}
