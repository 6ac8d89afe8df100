import Crypto
import FlotillaSecurity
import Foundation
import X509

/// A certificate and its key, built directly to imitate certificates that other tools issue.
struct ForeignCertificate {
    let certificate: Certificate
    let key: Certificate.PrivateKey

    static let day: TimeInterval = 86_400

    /// Creates a certificate with the common name `name`.
    ///
    /// - Parameters:
    ///   - signer: The issuing CA, or `nil` for a self-signed root.
    ///   - valid: The validity period, in seconds relative to now.
    ///   - twin: A certificate whose key to reuse, to simulate a renewal.
    private init(
        _ name: String, by signer: ForeignCertificate?, valid: ClosedRange<TimeInterval>, twin: ForeignCertificate?,
        _ extensions: Certificate.Extensions
    ) throws {
        key = twin?.key ?? Certificate.PrivateKey(P256.Signing.PrivateKey())
        let subject = try DistinguishedName { CommonName(name) }
        certificate = try Certificate(
            version: .v3, serialNumber: Certificate.SerialNumber(bytes: (0..<8).map { _ in UInt8.random(in: 1...127) }),
            publicKey: key.publicKey, notValidBefore: Date(timeIntervalSinceNow: valid.lowerBound),
            notValidAfter: Date(timeIntervalSinceNow: valid.upperBound), issuer: signer?.certificate.subject ?? subject,
            subject: subject, extensions: extensions, issuerPrivateKey: signer?.key ?? key)
    }

    static func authority(
        _ name: String, by signer: ForeignCertificate? = nil, valid: ClosedRange<TimeInterval> = -9 * day...900 * day,
        prolonging twin: ForeignCertificate? = nil, pathLength: Int? = nil,
        with more: Certificate.Extensions = Certificate.Extensions()
    ) throws -> ForeignCertificate {
        let mark = try Certificate.Extension(
            BasicConstraints.isCertificateAuthority(maxPathLength: pathLength), critical: true)
        return try ForeignCertificate(name, by: signer, valid: valid, twin: twin, Certificate.Extensions([mark] + more))
    }

    /// Issues a certificate for a node or a client, signed by this CA.
    func issue(
        _ name: String = "node/n1", valid: ClosedRange<TimeInterval> = -day...90 * day,
        with more: Certificate.Extensions = Certificate.Extensions()
    ) throws -> ForeignCertificate {
        let names = SubjectAlternativeNames([.uniformResourceIdentifier("flotilla:\(name)"), .dnsName("localhost")])
        let extensions = try Certificate.Extensions([Certificate.Extension(names, critical: false)] + more)
        return try ForeignCertificate("leaf", by: self, valid: valid, twin: nil, extensions)
    }

    var expiry: Date { certificate.notValidAfter }
}

extension CertificateStage {
    /// Creates a `certs-dir` with the certificate `leaf`, the intermediate CAs `shown` and the trusted CAs `trusted`.
    convenience init(
        _ leaf: ForeignCertificate, showing shown: [ForeignCertificate] = [], trusting trusted: [ForeignCertificate]
    ) throws {
        try self.init()
        try write(leaf, showing: shown, trusting: trusted)
    }

    func write(
        _ leaf: ForeignCertificate, showing shown: [ForeignCertificate] = [], trusting trusted: [ForeignCertificate]
    ) throws {
        try put(trusted.map { try $0.certificate.pem }.joined(), "ca.crt")
        try put(([leaf] + shown).map { try $0.certificate.pem }.joined(), "tls.crt")
        try SecurityFile.put(leaf.key.pem, at: "\(path)/tls.key", isSecret: true)
    }

    /// Loads the directory, and returns the error message with the path replaced by "certs", or "nothing" if the files
    /// are valid.
    func refusal(of expected: String? = nil) async -> String {
        do {
            _ = try await credentials(of: expected)
            return "nothing"
        } catch { return "\(error)".replacing(path, with: "certs") }
    }
}
