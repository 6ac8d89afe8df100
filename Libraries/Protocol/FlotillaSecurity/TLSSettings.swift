import FlotillaWire
import NIOCore
import NIOSSL
import SwiftASN1
import Synchronization
import X509

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// The TLS contexts for incoming and outgoing connections with one set of credentials. After the credentials change,
/// create new settings for new connections.
///
/// Everything that is written before a flush is encrypted into one buffer, which keeps its size until the connection
/// closes. A writer of large amounts of data must therefore flush periodically.
package struct TLSSettings: Sendable {
    /// The key exchange groups that a listening port accepts. P-384 is excluded because it is four times slower, and
    /// any unauthenticated peer could request it.
    static let acceptedCurves: [NIOTLSCurve] = [.x25519_MLKEM768, .x25519, .secp256r1]

    package let credentials: Credentials
    private let accepting: NIOSSLContext
    private let dialling: NIOSSLContext

    /// Creates the server and client TLS contexts. This is slow, so do not call it on an event loop.
    package init(_ credentials: Credentials) throws {
        self.credentials = credentials
        let (chain, key) = try credentials.forTLS
        let authorities = credentials.trust.current(at: credentials.checkedAt)
        let roots = NIOSSLTrustRoots.certificates(try authorities.map { try $0.forTLS })
        var server = TLSConfiguration.makeServerConfigurationWithMTLS(
            certificateChain: chain, privateKey: key, trustRoots: roots)
        Self.restrict(&server)
        server.curves = Self.acceptedCurves
        accepting = try NIOSSLContext(configuration: server)
        var client = TLSConfiguration.makeClientConfiguration()
        client.certificateChain = chain
        client.privateKey = key
        client.trustRoots = roots
        // Skip host name verification, because peers are identified by the `flotilla:` URI in their certificate. See
        // `CertifiedName`.
        client.certificateVerification = .noHostnameVerification
        Self.restrict(&client)
        dialling = try NIOSSLContext(configuration: client)
    }

    /// Applies the settings that all connections share: TLS 1.3 as the minimum version, and a short shutdown timeout.
    static func restrict(_ configuration: inout TLSConfiguration) {
        configuration.minimumTLSVersion = .tlsv13
        // This timeout limits how long a stopping process waits for the `close_notify` of an unresponsive peer.
        configuration.shutdownTimeout = .milliseconds(500)
    }

    /// Returns the TLS handler for an accepted connection. The handler requires a client certificate and lets BoringSSL
    /// verify it, so that the client receives a TLS alert with the reason for a rejection.
    package func acceptingHandler() -> NIOSSLServerHandler { NIOSSLServerHandler(context: accepting) }

    /// Adds TLS handlers to an outgoing connection. Call this method on the connection's event loop, before adding the
    /// application's handler.
    ///
    /// - Parameter limit: The timeout for the handshake.
    /// - Returns: The handler that provides the peer's certificate name after the handshake.
    @discardableResult
    package func secure(
        _ channel: any Channel, to address: NodeAddress, within limit: TimeAmount
    ) throws -> TLSBoundary {
        let refusal = Refusal()
        let handler = try diallingHandler(to: address) { text in refusal.text.withLock { $0 = text } }
        let credentials = credentials
        let boundary = TLSBoundary(on: channel.eventLoop, limit: limit) { error in
            refusal.text.withLock { $0 }.map { TLSFailure($0) } ?? credentials.refusal(by: address, error)
        }
        try channel.pipeline.syncOperations.addHandlers([handler, boundary])
        return boundary
    }

    /// Passes the reason for rejecting the peer's certificate from the verification callback to the connection's error
    /// handling.
    final class Refusal: Sendable {
        let text = Mutex<String?>(nil)
    }

    /// Returns the TLS handler for an outgoing connection.
    ///
    /// - Parameters:
    ///   - address: The peer's address, for error messages.
    ///   - refused: Called on any thread with the reason if the peer's certificate is rejected. The handler's own error
    ///     arrives later, and does not include the reason.
    package func diallingHandler(
        to address: NodeAddress, refused: @escaping @Sendable (String) -> Void
    ) throws -> NIOSSLClientHandler {
        let credentials = credentials
        return try diallingHandler { presented, promise in
            promise.completeWithTask {
                guard let problem = await credentials.problem(of: presented, at: address) else {
                    return .certificateVerified
                }
                refused(problem)
                return .failed
            }
        }
    }

    /// Returns the TLS handler for an outgoing connection, with `verify` deciding whether to accept the peer's
    /// certificate.
    func diallingHandler(verify: @escaping NIOSSLCustomVerificationCallback) throws -> NIOSSLClientHandler {
        try NIOSSLClientHandler(context: dialling, serverHostname: nil, customVerificationCallback: verify)
    }
}

extension Credentials {
    /// The certificate chain and the private key, converted to the types of swift-nio-ssl.
    var forTLS: (chain: [NIOSSLCertificateSource], key: NIOSSLPrivateKeySource) {
        get throws {
            (
                try chain.map { .certificate(try $0.forTLS) },
                .privateKey(try NIOSSLPrivateKey(bytes: key, format: .der))
            )
        }
    }

    /// Verifies the certificate chain that the server at `address` has presented. Returns the reason for rejecting the
    /// chain, or `nil` if the chain is valid.
    fileprivate func problem(of presented: [NIOSSLCertificate], at address: NodeAddress) async -> String? {
        let chain: [Certificate]
        do { chain = try presented.map(Certificate.init) } catch {
            return error.text("a certificate of \(address)", authorities: authoritiesPath)
        }
        guard let problem = await trust.problem(of: chain, for: [.accepting]) else { return nil }
        // Identify the peer by its address, because the name in an unverified certificate is not trustworthy. For an
        // expired or not yet valid certificate, use the name, so that the operator knows whose certificate to renew.
        let name = problem.isLapse ? try? chain.first?.certifiedName.description : nil
        return problem.text("the certificate of \(name ?? "\(address)")", authorities: authoritiesPath)
    }
}

extension NIOSSLCertificate {
    /// Returns the node or client that a peer's certificate names, after a successful handshake.
    ///
    /// Throws if the certificate is not valid at `now`. A TLS session can be resumed for up to a week without verifying
    /// the certificate again, so the validity period must be checked here.
    package func certifiedName(at now: Date) throws -> CertifiedName {
        let certificate = try Certificate(self)
        if let lapse = certificate.lapse(at: now) { throw lapse }
        return try certificate.certifiedName
    }
}

extension Certificate {
    /// Converts a certificate from the representation of swift-nio-ssl.
    init(_ certificate: NIOSSLCertificate) throws(CertificateProblem) {
        let bytes: [UInt8]
        do { bytes = try certificate.toDERBytes() } catch { throw .unfit("can't be read: \(error)") }
        try self.init(reading: bytes)
    }

    /// The certificate in the representation of swift-nio-ssl.
    var forTLS: NIOSSLCertificate {
        get throws {
            var serializer = DER.Serializer()
            try serializer.serialize(self)
            return try NIOSSLCertificate(bytes: serializer.serializedBytes, format: .der)
        }
    }
}
