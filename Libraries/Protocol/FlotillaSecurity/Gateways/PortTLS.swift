import FlotillaWire
import NIOCore
import NIOSSL
import Synchronization
import X509

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// The TLS configuration for the client connections that a gateway accepts.
package struct PortTLS: Sendable {
    /// The TLS versions that can be configured as the minimum version.
    package enum Version: String, CaseIterable, Sendable {
        case tls12 = "TLS1.2"
        case tls13 = "TLS1.3"
    }

    private let context: NIOSSLContext
    private let clients: PortCredentials.Clients?

    /// Creates the TLS context. This is slow, so do not call it on an event loop.
    ///
    /// - Parameter protocols: The protocols to offer through ALPN, in order of preference.
    package init(_ credentials: PortCredentials, oldest: Version, protocols: [String]) throws {
        clients = credentials.clients
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: try credentials.chain.map { .certificate(try $0.forTLS) },
            privateKey: .privateKey(try NIOSSLPrivateKey(bytes: credentials.key, format: .der)))
        TLSSettings.restrict(&configuration)
        if oldest == .tls12 { configuration.minimumTLSVersion = .tlsv12 }
        configuration.cipherSuites = "ECDHE+AESGCM:ECDHE+CHACHA20"
        configuration.curves = TLSSettings.acceptedCurves
        configuration.verifySignatureAlgorithms = [
            .ecdsaSecp256R1Sha256, .ecdsaSecp384R1Sha384, .ecdsaSecp521R1Sha512, .ed25519, .rsaPssRsaeSha256,
            .rsaPssRsaeSha384, .rsaPssRsaeSha512, .rsaPkcs1Sha256, .rsaPkcs1Sha384, .rsaPkcs1Sha512,
        ]
        configuration.applicationProtocols = protocols
        configuration.trustRoots = .certificates([])
        if clients != nil { configuration.certificateVerification = .noHostnameVerification }
        context = try NIOSSLContext(configuration: configuration)
    }

    /// Adds TLS handlers to an accepted connection that is not active yet. Call this method on the connection's event
    /// loop.
    ///
    /// - Parameter limit: The timeout for the handshake.
    /// - Returns: The handler that provides the client's name. The name is `nil` if the port requires no client
    ///   certificate, or if the certificate's common name is not a valid name.
    package func secure(_ channel: any Channel, within limit: TimeAmount) throws -> TLSBoundary {
        let refusal = TLSSettings.Refusal()
        let handler = NIOSSLServerHandler(context: context) { [clients] shown, promise in
            promise.completeWithTask {
                guard let problem = await clients?.problem(of: shown) else { return .certificateVerified }
                refusal.text.withLock { $0 = problem }
                return .failed
            }
        }
        let boundary = TLSBoundary(
            on: channel.eventLoop, limit: limit, identify: { [clients] in try clients?.name(in: $0) },
            explain: { error in (refusal.text.withLock { $0 } ?? Self.explain(error)).map { TLSFailure($0) } })
        try channel.pipeline.syncOperations.addHandlers([handler, boundary])
        return boundary
    }

    /// Returns a readable reason for a failed handshake, or `nil` if the error is not recognised. Matches on the
    /// error's text, because BoringSSL exposes its reasons in no other way.
    private static func explain(_ error: any Error) -> String? {
        let reasons: KeyValuePairs = [
            "PEER_DID_NOT_RETURN_A_CERTIFICATE": "the client has shown no certificate",
            "UNSUPPORTED_PROTOCOL": "the client's version of TLS is too old",
            "WRONG_VERSION_NUMBER": "the client does not use TLS", "HTTP_REQUEST": "the client does not use TLS",
            // An OpenSSL client that aborts the handshake sends an unencrypted alert, which BoringSSL reports as a
            // corrupted record.
            "BAD_PACKET_LENGTH": "the client has broken off the handshake; it may not trust the gateway's certificate",
            "ALERT_UNKNOWN_CA": "the client does not know the authority of the gateway's certificate",
            "ALERT_BAD_CERTIFICATE": "the client refuses the gateway's certificate; check its hosts and its authority",
        ]
        let text = "\(error)"
        if error is IOError || text.contains("EOF during handshake") { return TLSFailure.hangUp.description }
        return reasons.first { text.contains($0.key) }?.value
    }
}

extension PortCredentials.Clients {
    /// Verifies the certificate chain that a client has presented.
    ///
    /// - Returns: The reason for rejecting the chain, or `nil` if the chain is valid.
    fileprivate func problem(of shown: [NIOSSLCertificate]) async -> String? {
        // Limit the length of the chain, because searching for a certification path among many certificates is slow.
        guard shown.count <= 6 else { return "the client shows more than six certificates" }
        let chain: [Certificate]
        do { chain = try shown.map(Certificate.init) } catch {
            return error.text("a certificate of the client", authorities: authoritiesPath)
        }
        guard let leaf = chain.first else { return "the client has shown no certificate" }
        let problem =
            await trust.problem(of: chain, for: [.dialling])
            ?? trust.path(from: leaf, over: Array(chain.dropFirst()), at: .now)?.restriction(for: .dialling)
        return problem?.text("the certificate \(leaf.title)", authorities: authoritiesPath)
    }

    fileprivate func name(in shown: NIOSSLCertificate?) throws -> CertifiedName? {
        guard !areOfFleet, let shown else { return try TLSBoundary.nameInFleet(shown) }
        let certificate = try Certificate(shown)
        // Check the validity period here, because TLS does not verify the certificate again when a session is resumed.
        if let lapse = certificate.lapse(at: .now) { throw lapse }
        return certificate.commonClientName.map(CertifiedName.client)
    }
}
