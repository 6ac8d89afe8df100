import FlotillaWire
import X509

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// What a gateway shows to its clients, and which of them it believes.
package struct PortCredentials: Sendable {
    /// The certificates that clients need.
    struct Clients {
        let trust: Trust
        let authoritiesPath: String
        /// Whether they need a `flotilla:` URI. Otherwise their common name counts.
        let areOfFleet: Bool
    }

    let chain: [Certificate]
    /// In DER.
    let key: [UInt8]
    /// `nil` if clients are asked for no certificate.
    let clients: Clients?
    /// Set if it is too early or too late for the gateway's certificate.
    package let complaint: String?

    /// The certificate and the authorities of the fleet.
    package init(_ credentials: Credentials) async throws(SecurityFileError) {
        // This refuses a certificate that is not made for servers.
        _ = try await PageCertificates(credentials)
        (chain, key, complaint) = (credentials.chain, credentials.key, credentials.complaint(at: .now))
        clients = Clients(trust: credentials.trust, authoritiesPath: credentials.authoritiesPath, areOfFleet: true)
    }

    /// Any certificate. Each of the authorities counts as a root, so that an intermediate one can be trusted without its siblings.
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

    /// The files as they are at one moment.
    package struct Files: Equatable, Sendable {
        let certificate: SecurityFile
        let key: SecurityFile
        let authorities: SecurityFile?
    }
}

extension WatchedFiles where Files == PortCredentials.Files, Value == PortCredentials {
    /// The files of a port with its own certificate.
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
