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

/// What makes connections encrypted, with some credentials. New credentials want new settings, which new connections use.
///
/// All that is written before a flush is encrypted into one buffer, which keeps its size until the connection ends: so whoever
/// has much to say flushes now and then.
package struct TLSSettings: Sendable {
    /// P-384 takes four times as long as these, and whoever reaches the port could ask for it.
    static let acceptedCurves: [NIOTLSCurve] = [.x25519_MLKEM768, .x25519, .secp256r1]

    package let credentials: Credentials
    private let accepting: NIOSSLContext
    private let dialling: NIOSSLContext

    /// Settings for both sides. This takes a while: not on an event loop.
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
        // Names of hosts say nothing about who is there: see `CertifiedName`.
        client.certificateVerification = .noHostnameVerification
        Self.restrict(&client)
        dialling = try NIOSSLContext(configuration: client)
    }

    /// What holds for all connections.
    static func restrict(_ configuration: inout TLSConfiguration) {
        configuration.minimumTLSVersion = .tlsv13
        // So long a process that stops waits for others that are dead.
        configuration.shutdownTimeout = .milliseconds(500)
    }

    /// The handler for a connection that was accepted. It asks for a certificate and lets BoringSSL look at it, whose alert
    /// tells the other side what is wrong.
    package func acceptingHandler() -> NIOSSLServerHandler { NIOSSLServerHandler(context: accepting) }

    /// Makes a connection encrypted that is being dialled, before its user is added.
    ///
    /// - Parameter limit: how long the handshake may take.
    /// - Returns: what will show who is there. To be called on the connection's event loop.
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

    /// What was wrong with the other side's certificate.
    final class Refusal: Sendable {
        let text = Mutex<String?>(nil)
    }

    /// The handler for a connection that was dialled.
    ///
    /// - Parameters:
    ///   - address: where to, for messages.
    ///   - refused: gets what is wrong with the certificate of the other side, on any thread. The handler's own error says
    ///     only that there is something, and comes later.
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

    /// The handler for a connection that was dialled, where a closure decides whether the other side's certificate counts.
    func diallingHandler(verify: @escaping NIOSSLCustomVerificationCallback) throws -> NIOSSLClientHandler {
        try NIOSSLClientHandler(context: dialling, serverHostname: nil, customVerificationCallback: verify)
    }
}

extension Credentials {
    /// What this side shows of itself, for BoringSSL.
    var forTLS: (chain: [NIOSSLCertificateSource], key: NIOSSLPrivateKeySource) {
        get throws {
            (
                try chain.map { .certificate(try $0.forTLS) },
                .privateKey(try NIOSSLPrivateKey(bytes: key, format: .der))
            )
        }
    }

    /// What is wrong with what the other side of a dialled connection shows; `nil` when it counts.
    fileprivate func problem(of presented: [NIOSSLCertificate], at address: NodeAddress) async -> String? {
        let chain: [Certificate]
        do { chain = try presented.map(Certificate.init) } catch {
            return error.text("a certificate of \(address)", authorities: authoritiesPath)
        }
        guard let problem = await trust.problem(of: chain, for: [.accepting]) else { return nil }
        // Only a certificate of a known authority is right about its name, but a lapse is its owner's business.
        let name = problem.isLapse ? try? chain.first?.certifiedName.description : nil
        return problem.text("the certificate of \(name ?? "\(address)")", authorities: authoritiesPath)
    }
}

extension NIOSSLCertificate {
    /// Whom the certificate names that the other side has shown in a handshake which has succeeded.
    ///
    /// Sessions may go on with a new connection for up to a week, and nobody looks at the certificate again: so its time is
    /// looked at here.
    package func certifiedName(at now: Date) throws -> CertifiedName {
        let certificate = try Certificate(self)
        if let lapse = certificate.lapse(at: now) { throw lapse }
        return try certificate.certifiedName
    }
}

extension Certificate {
    /// Reads a certificate that BoringSSL has.
    init(_ certificate: NIOSSLCertificate) throws(CertificateProblem) {
        let bytes: [UInt8]
        do { bytes = try certificate.toDERBytes() } catch { throw .unfit("can't be read: \(error)") }
        try self.init(reading: bytes)
    }

    /// The same certificate for BoringSSL.
    var forTLS: NIOSSLCertificate {
        get throws {
            var serializer = DER.Serializer()
            try serializer.serialize(self)
            return try NIOSSLCertificate(bytes: serializer.serializedBytes, format: .der)
        }
    }
}
