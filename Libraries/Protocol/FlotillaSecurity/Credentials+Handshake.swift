import NIOCore
import NIOEmbedded
import NIOSSL

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

extension Credentials {
    /// Tests the credentials with an in-memory TLS handshake in which they are used on both sides. BoringSSL verifies
    /// client certificates, and is stricter than `Trust`.
    ///
    /// - Throws: `SecurityFileError` if the handshake fails, unless a certificate in the chain is expired or not yet
    ///   valid.
    func shakeHandsWithItself() throws(SecurityFileError) {
        let settings: TLSSettings
        do { settings = try TLSSettings(self) } catch { throw explain(error) }
        do { try Self.connect(settings) } catch { if path.lapse(at: Date()) == nil { throw explain(error) } }
    }

    private func explain(_ error: any Error) -> SecurityFileError {
        let problem =
            path.restriction(for: .dialling) ?? trust.duplicate(in: path) ?? path.unmetCondition
            ?? .unfit("fails in a handshake with itself: \(error)")
        return SecurityFileError(problem.text(files.certificate.path, authorities: authoritiesPath))
    }

    /// Connects a TLS client and a TLS server in memory, and throws unless one byte reaches the server.
    private static func connect(_ settings: TLSSettings) throws {
        let loop = EmbeddedEventLoop()
        // Skip verifying the server's certificate. `Trust` has already checked a node's certificate for server use, and
        // clients never act as servers.
        let handler = try settings.diallingHandler { _, promise in promise.succeed(.certificateVerified) }
        let dialling = EmbeddedChannel(handler: handler, loop: loop)
        let accepting = EmbeddedChannel(handler: settings.acceptingHandler(), loop: loop)
        defer {
            for channel in [dialling, accepting] { channel.close(promise: nil) }
            // Advance the clock past the TLS shutdown timeout, because each side waits for the other's `close_notify`.
            loop.advanceTime(by: .minutes(1))
        }
        let nowhere = try SocketAddress(unixDomainSocketPath: "memory")
        for channel in [accepting, dialling] { channel.connect(to: nowhere, promise: nil) }
        dialling.writeAndFlush(ByteBuffer(bytes: [0]), promise: nil)
        while let sent = try dialling.readOutbound(as: ByteBuffer.self) {
            try accepting.writeInbound(sent)
            while let answer = try accepting.readOutbound(as: ByteBuffer.self) { try dialling.writeInbound(answer) }
            loop.run()
        }
        try dialling.throwIfErrorCaught()
        guard try accepting.readInbound(as: ByteBuffer.self) != nil else {
            throw TLSFailure("the handshake does not end")
        }
    }
}
