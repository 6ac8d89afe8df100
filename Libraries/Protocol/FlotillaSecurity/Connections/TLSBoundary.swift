import FlotillaWire
import NIOCore
import NIOSSL
import NIOTLS

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// A channel handler between the TLS handler and the application's handler.
///
/// The application sees the connection become active only after the handshake, when `name` is known. Large writes are
/// flushed in chunks, because swift-nio-ssl encrypts everything before a flush into one buffer, which keeps its size
/// until the connection closes.
package final class TLSBoundary: ChannelDuplexHandler {
    package typealias InboundIn = ByteBuffer
    package typealias InboundOut = ByteBuffer
    package typealias OutboundIn = ByteBuffer
    package typealias OutboundOut = ByteBuffer

    /// The maximum number of bytes that are encrypted between two flushes.
    static let pieceBytes = 256 << 10

    /// The node or client that the peer's certificate names, or `nil` until the handshake has succeeded.
    package private(set) var name: CertifiedName?
    /// Succeeds when the handshake has completed and the connection is active, and fails with a `TLSFailure` otherwise.
    package let opened: EventLoopFuture<Void>

    private let openedPromise: EventLoopPromise<Void>
    /// Converts an error about certificates or TLS into a readable failure. Returns `nil` for other errors.
    private let explain: (any Error) -> TLSFailure?
    private let identify: (NIOSSLCertificate?) throws -> CertifiedName?
    private var isOpen = false
    private var unflushedBytes = 0
    /// Whether the application has closed the connection. No data is passed on afterwards, although TLS still waits for
    /// the peer's `close_notify` alert.
    private var isClosed = false
    /// The timeout for the handshake, or `nil` if another handler enforces a timeout.
    private let limit: TimeAmount?
    private var timer: Scheduled<Void>?

    /// Creates the handler for one connection.
    ///
    /// - Parameters:
    ///   - identify: Reads the name from a verified certificate. If the closure throws, the connection is closed.
    ///   - explain: Converts an error into a readable failure, or returns `nil` to keep the original error.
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
        // Do not forward `channelActive` until the handshake has completed.
        guard let limit else { return }
        timer = context.eventLoop.assumeIsolated().scheduleTask(in: limit) {
            self.fail(TLSFailure("it did not respond to the TLS handshake in time", isFinal: false), context)
        }
    }

    deinit {
        // Complete the promise in case the handler was never added to a pipeline, because the connection had already
        // closed.
        openedPromise.fail(TLSFailure("the connection was closed before it was encrypted", isFinal: false))
    }

    package func handlerRemoved(context: ChannelHandlerContext) {
        timer?.cancel()
        // This call has no effect if the promise has already succeeded or failed.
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

    /// Fails `opened` and closes the connection. Only the first error is reported, because later errors are its
    /// consequences.
    private func fail(_ error: any Error, _ context: ChannelHandlerContext) {
        let text = error is IOError ? "the connection broke before it was encrypted" : "\(error)"
        openedPromise.fail(explain(error) ?? error as? TLSFailure ?? TLSFailure(text, isFinal: false))
        context.close(promise: nil)
    }

    package func errorCaught(context: ChannelHandlerContext, error: any Error) {
        guard isOpen else { return fail(error, context) }
        // Do not forward errors after the application has closed the connection, because it has already reported the
        // reason.
        guard !isClosed else { return context.close(promise: nil) }
        // Ignore a shutdown without `close_notify`, which is normal when a peer closes abruptly. A truncated frame is
        // detected anyway.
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
