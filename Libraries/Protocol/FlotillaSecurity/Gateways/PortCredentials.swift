import FlotillaWire
import X509

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// The certificate and key that a gateway's port presents to clients, and the CAs that it trusts for client
/// certificates.
package struct PortCredentials: Sendable {
    /// The requirements for client certificates.
    struct Clients {
        let trust: Trust
        let authoritiesPath: String
        /// Whether a client certificate must have a `flotilla:` URI. If `false`, the client is identified by its common
        /// name.
        let areOfFleet: Bool
    }

    let chain: [Certificate]
    /// The DER-encoded private key.
    let key: [UInt8]
    /// The requirements for client certificates, or `nil` if the port does not request client certificates.
    let clients: Clients?
    /// A warning if the gateway's certificate is expired or not yet valid, and otherwise `nil`.
    package let complaint: String?

    /// Creates port credentials from the gateway's own `certs-dir`, so that the port trusts the fleet's CAs.
    package init(_ credentials: Credentials) async throws(SecurityFileError) {
        // Create `PageCertificates` only for its check, which throws if the certificate lacks the `serverAuth` usage.
        _ = try await PageCertificates(credentials)
        (chain, key, complaint) = (credentials.chain, credentials.key, credentials.complaint(at: .now))
        clients = Clients(trust: credentials.trust, authoritiesPath: credentials.authoritiesPath, areOfFleet: true)
    }

    /// Creates port credentials from a certificate that need not belong to the fleet. Every CA in `files.authorities`
    /// is trusted as a root, so an intermediate CA can be trusted without trusting other CAs under the same root.
    fileprivate init(_ files: Files) throws(SecurityFileError) {
        chain = try Credentials.certificates(files.certificate)
        let (leaf, path, privateKey) = (chain[0], files.certificate.path, try Credentials.key(files.key))
        guard privateKey.key.publicKey == leaf.publicKey else {
            throw SecurityFileError("\(files.key.path) is not the key of \(path)")
        }
        guard leaf.serves(for: .accepting) else { throw SecurityFileError("\(path) is not made for serverAuth") }
        key = privateKey.bytes
        complaint = leaf.lapse(at: .now)?.text(path, authorities: "")
        clients = try files.authorities.map { (file) throws(SecurityFileError) in
            Clients(
                trust: Trust(authorities: try Credentials.certificates(file)), authoritiesPath: file.path,
                areOfFleet: false)
        }
    }

    /// Returns whether the port admits certificates of a CA that the nodes also trust.
    package func admitsClients(of fleet: Credentials) -> Bool {
        (clients?.trust.authorities ?? []).contains { own in
            fleet.trust.authorities.contains { $0.publicKey == own.publicKey || $0.hasSigned(own) }
        }
    }

    /// The contents of a port's certificate, key and CA files, read at one point in time.
    package struct Files: Equatable, Sendable {
        let certificate: SecurityFile
        let key: SecurityFile
        let authorities: SecurityFile?
    }
}

extension WatchedFiles where Files == PortCredentials.Files, Value == PortCredentials {
    /// Loads the certificate, key and CA files of a gateway port, and returns a watcher for them with the initial
    /// credentials.
    package static func port(
        certificate: String, key: String, authorities: String?
    ) async throws(SecurityFileError) -> (WatchedFiles, PortCredentials) {
        try await open { () throws(SecurityFileError) in
            Files(
                certificate: try SecurityFile(certificate), key: try SecurityFile(key),
                authorities: try authorities.map { (path) throws(SecurityFileError) in try SecurityFile(path) })
        } check: { (files) async throws(SecurityFileError) in
            try PortCredentials(files)
        } compare: { (inUse, new) throws(SecurityFileError) in
            if inUse.chain[0].lapse(at: .now) == nil, let complaint = new.complaint {
                throw SecurityFileError(complaint)
            }
        }
    }
}
