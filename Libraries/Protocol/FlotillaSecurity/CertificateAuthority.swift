import Crypto
import FlotillaWire
import X509

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// A certificate authority (CA) with its private key, which can issue certificates.
package struct CertificateAuthority: Sendable {
    package let certificate: Certificate
    package let key: Certificate.PrivateKey

    /// Creates a CA from an existing certificate and its private key.
    package init(certificate: Certificate, key: Certificate.PrivateKey) {
        self.certificate = certificate
        self.key = key
    }

    /// Generates a new self-signed CA that is valid for `days` days.
    package init(days: Int, at now: Date = Date()) throws {
        key = Certificate.PrivateKey(P256.Signing.PrivateKey())
        // Add a random suffix to the subject, so that the old and the new CA cannot be confused during a CA rotation.
        let number = String(UInt32.random(in: .min ... .max), radix: 16)
        let subject = try DistinguishedName { CommonName("Flotilla authority \(number)") }
        let publicKey = key.publicKey
        certificate = try Certificate(
            version: .v3, serialNumber: .random, publicKey: publicKey,
            notValidBefore: now.anHourBefore, notValidAfter: now.addingTimeInterval(Double(days) * 86_400),
            issuer: subject, subject: subject,
            extensions: try Certificate.Extensions {
                Critical(BasicConstraints.isCertificateAuthority(maxPathLength: 0))
                Critical(KeyUsage(keyCertSign: true, cRLSign: true))
                SubjectKeyIdentifier(hash: publicKey)
            }, issuerPrivateKey: key)
    }

    /// Issues a certificate with a new private key. The certificate is valid for both server and client authentication,
    /// and expires no later than the CA.
    ///
    /// - Parameter hosts: DNS names and IP addresses for clients that verify host names instead of `flotilla:` URIs,
    ///   such as browsers.
    package func issue(
        _ name: CertifiedName, hosts: [GeneralName], days: Int, at now: Date = Date()
    ) throws -> IssuedCertificate {
        let own = Certificate.PrivateKey(P256.Signing.PrivateKey())
        let signer = SubjectKeyIdentifier(hash: key.publicKey).keyIdentifier
        let issued = try Certificate(
            version: .v3, serialNumber: .random, publicKey: own.publicKey,
            notValidBefore: now.anHourBefore,
            notValidAfter: min(now.addingTimeInterval(Double(days) * 86_400), certificate.notValidAfter),
            issuer: certificate.subject,
            // X.509 limits the common name to 64 characters. Truncation is harmless, because the full name is in the
            // URI.
            subject: try DistinguishedName { CommonName(String(name.description.prefix(64))) },
            extensions: try Certificate.Extensions {
                Critical(BasicConstraints.notCertificateAuthority)
                Critical(KeyUsage(digitalSignature: true))
                try ExtendedKeyUsage([.serverAuth, .clientAuth])
                SubjectAlternativeNames([.uniformResourceIdentifier(name.uri)] + hosts)
                SubjectKeyIdentifier(hash: own.publicKey)
                AuthorityKeyIdentifier(keyIdentifier: signer)
            }, issuerPrivateKey: key)
        return IssuedCertificate(certificate: issued, key: own)
    }
}

/// A certificate and its private key.
package struct IssuedCertificate: Sendable {
    package let certificate: Certificate
    package let key: Certificate.PrivateKey

    /// Wraps an existing certificate and its private key.
    package init(certificate: Certificate, key: Certificate.PrivateKey) {
        self.certificate = certificate
        self.key = key
    }

    /// Writes the three files of a `certs-dir` to `directory`: the CA certificates, the private key and the
    /// certificate.
    ///
    /// - Parameter authorities: The PEM text of the CA certificates that the directory's user trusts.
    package func write(to directory: String, authorities: String) throws {
        try SecurityFile.put(authorities, at: "\(directory)/\(CertificateFiles.authorities)")
        // Write the key before the certificate. A process that starts between the two writes reports a key mismatch,
        // instead of presenting a certificate that it cannot use.
        try SecurityFile.put(
            key.pem, at: "\(directory)/\(CertificateFiles.key)", isSecret: true)
        try SecurityFile.put(
            certificate.pem, at: "\(directory)/\(CertificateFiles.certificate)")
    }
}

extension Certificate.SerialNumber {
    /// A serial number of 16 random bytes. The X.509 library's default of 20 bytes can need a 21st byte in DER, which
    /// the standard forbids.
    fileprivate static var random: Self { Self(bytes: (0..<16).map { _ in UInt8.random(in: .min ... .max) }) }
}

extension Date {
    /// The time one hour earlier. New certificates are backdated by this much, so that they are valid immediately
    /// despite clock skew.
    fileprivate var anHourBefore: Date { addingTimeInterval(-3_600) }
}
