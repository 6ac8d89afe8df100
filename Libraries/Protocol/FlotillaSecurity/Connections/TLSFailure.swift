import FlotillaWire
import NIOCore

/// An error that describes why a TLS handshake failed, or why one side rejected the other side's certificate.
package struct TLSFailure: Error, Equatable, CustomStringConvertible {
    package let description: String
    /// Whether a retry would fail again until an operator changes certificates or settings.
    package let isFinal: Bool

    /// Creates a failure with a human-readable description.
    package init(_ description: String, isFinal: Bool = true) {
        self.description = description
        self.isFinal = isFinal
    }
}

extension Channel {
    /// Returns a future that succeeds when this outgoing connection has completed its TLS handshake, or immediately if
    /// `isSecured` is `false`. Call this method on the channel's event loop.
    ///
    /// The future fails with a `TLSFailure`.
    package func whenSecured(_ isSecured: Bool) -> EventLoopFuture<Void> {
        guard isSecured else { return eventLoop.makeSucceededVoidFuture() }
        do { return try pipeline.syncOperations.handler(type: TLSBoundary.self).opened } catch {
            return eventLoop.makeFailedFuture(
                TLSFailure("the connection was closed before it was encrypted", isFinal: false))
        }
    }
}

extension TLSFailure {
    static let hangUp = TLSFailure("the other side has closed the connection before it was encrypted", isFinal: false)

    /// Whether the peer closed the connection before the handshake without sending an alert, as port probes do.
    package var isHangUp: Bool { description == Self.hangUp.description }
}
