import FlotillaWire
import NIOCore
import NIOSSL
import Synchronization

/// The replaceable server certificate for HTTPS status and metrics pages. Clients of these pages, such as browsers and
/// Prometheus, are not asked for a certificate.
package final class PageCertificates: Sendable {
    private typealias Shown = (chain: [NIOSSLCertificateSource], key: NIOSSLPrivateKeySource)
    private let shown: Mutex<Shown>
    /// Whether browsers would accept the current certificate, which means that `complaint(about:)` returned `nil` for
    /// it.
    private let isFit: Atomic<Bool>

    /// Uses the certificate of `credentials` for HTTPS.
    ///
    /// - Throws: `SecurityFileError` if the certificate lacks the `serverAuth` usage.
    package init(_ credentials: Credentials) async throws(SecurityFileError) {
        shown = Mutex(try await Self.check(credentials))
        isFit = Atomic(Self.complaint(about: credentials) == nil)
    }

    /// Replaces the certificate for all future connections.
    ///
    /// - Throws: `SecurityFileError` if the new certificate lacks the `serverAuth` usage, or if browsers would reject
    ///   the new certificate but accept the current one.
    package func use(_ credentials: Credentials) async throws(SecurityFileError) {
        let new = try await Self.check(credentials)
        let complaint = Self.complaint(about: credentials)
        if let complaint, isFit.load(ordering: .relaxed) { throw SecurityFileError(complaint) }
        isFit.store(complaint == nil, ordering: .relaxed)
        shown.withLock { $0 = new }
    }

    /// The TLS configuration for an HTTPS server. Each new connection uses the certificate that is current at that
    /// time.
    package var configuration: TLSConfiguration {
        let now = shown.withLock { $0 }
        var configuration = TLSConfiguration.makeServerConfiguration(certificateChain: now.chain, privateKey: now.key)
        TLSSettings.restrict(&configuration)
        configuration.sslContextCallback = { [self] _, promise in
            var current = NIOSSLContextConfigurationOverride()
            (current.certificateChain, current.privateKey) = shown.withLock { $0 }
            promise.succeed(current)
        }
        return configuration
    }

    /// Returns a warning if browsers would reject the certificate for HTTPS even though nodes accept it. The warning
    /// does not prevent a process from starting.
    package static func complaint(about credentials: Credentials) -> String? {
        credentials.path.restriction(for: .accepting).map {
            $0.text("the certificate of \(credentials.name)", authorities: "") + ", which HTTPS requires"
        }
    }

    private static func check(_ credentials: Credentials) async throws(SecurityFileError) -> Shown {
        if case .wrongUse(let use)? = await credentials.trust.problem(of: credentials.chain, for: [.accepting]) {
            throw SecurityFileError(
                "the certificate of \(credentials.name) is not made for \(use), which HTTPS requires")
        }
        do { return try credentials.forTLS } catch { throw SecurityFileError("\(error)") }
    }
}
