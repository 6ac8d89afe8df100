import FlotillaWire
import NIOCore
import NIOSSL
import Synchronization

/// What pages show to browsers, to Prometheus and to whoever else looks at them. Those have no certificates, and are asked for
/// none.
package final class PageCertificates: Sendable {
    private typealias Shown = (chain: [NIOSSLCertificateSource], key: NIOSSLPrivateKeySource)
    private let shown: Mutex<Shown>
    /// Whether there is no `complaint` about what is shown.
    private let isFit: Atomic<Bool>

    /// - Throws: if browsers would not accept the certificate for a page.
    package init(_ credentials: Credentials) async throws(SecurityFileError) {
        shown = Mutex(try await Self.check(credentials))
        isFit = Atomic(Self.complaint(about: credentials) == nil)
    }

    /// Shows another certificate from now on.
    ///
    /// - Throws: if browsers would not accept it, unless that is so with the one in use too.
    package func use(_ credentials: Credentials) async throws(SecurityFileError) {
        let new = try await Self.check(credentials)
        let complaint = Self.complaint(about: credentials)
        if let complaint, isFit.load(ordering: .relaxed) { throw SecurityFileError(complaint) }
        isFit.store(complaint == nil, ordering: .relaxed)
        shown.withLock { $0 = new }
    }

    /// What makes the connections of a server encrypted, each with the certificate of its time.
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

    /// Why browsers would refuse pages with a certificate that nodes take. It keeps no process from starting.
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
