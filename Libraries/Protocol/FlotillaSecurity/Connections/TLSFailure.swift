import FlotillaWire
import NIOCore

/// Why a connection could not be encrypted, or why one of the two sides does not believe the other.
package struct TLSFailure: Error, Equatable, CustomStringConvertible {
    package let description: String
    /// Whether it would fail again until somebody changes certificates or settings.
    package let isFinal: Bool

    /// A failure with these words for people.
    package init(_ description: String, isFinal: Bool = true) {
        self.description = description
        self.isFinal = isFinal
    }
}

extension Channel {
    /// Waits until a dialled connection is encrypted, if it is to be. To be called on its event loop.
    ///
    /// Its future fails with a `TLSFailure`.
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

    /// Whether the other side has left without a word, as probes of a port do.
    package var isHangUp: Bool { description == Self.hangUp.description }
}
