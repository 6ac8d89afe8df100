import FlotillaWire

/// The contents of the three files of a `certs-dir`, read at one point in time. The file names are those that
/// cert-manager uses.
package struct CertificateFiles: Equatable, Sendable {
    package static let authorities = "ca.crt"
    package static let certificate = "tls.crt"
    package static let key = "tls.key"

    /// The file with the trusted CA certificates. It contains several CAs during a CA rotation.
    private(set) var authorities: SecurityFile
    /// The file with the process's own certificate, followed by any intermediate CA certificates.
    let certificate: SecurityFile
    /// The file with the certificate's private key.
    let key: SecurityFile

    /// Reads `ca.crt`, `tls.crt` and `tls.key` from `directory`.
    package init(in directory: String) throws(SecurityFileError) {
        let directory = directory.last == "/" ? directory : directory + "/"
        authorities = try SecurityFile(directory + Self.authorities)
        certificate = try SecurityFile(directory + Self.certificate)
        key = try SecurityFile(directory + Self.key)
    }

    /// Creates in-memory files with the contents that `IssuedCertificate.write` would write, without accessing the
    /// disk.
    package init(_ issued: IssuedCertificate, in directory: String, authorities text: String) throws {
        authorities = SecurityFile("\(directory)/\(Self.authorities)", text: text)
        certificate = SecurityFile("\(directory)/\(Self.certificate)", text: try issued.certificate.pem)
        key = SecurityFile("\(directory)/\(Self.key)", text: try issued.key.pem)
    }

    /// Returns a copy with the same certificate and key, but with `other` as the file of trusted CAs.
    package func trusting(_ other: SecurityFile) -> CertificateFiles {
        var files = self
        files.authorities = other
        return files
    }
}
