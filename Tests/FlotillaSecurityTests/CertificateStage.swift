import Crypto
import FlotillaSecurity
import FlotillaWire
import Foundation
import X509

/// A temporary directory with certificate files for one test. The directory is deleted when the object is deallocated.
final class CertificateStage: Sendable {
    let path: String
    let authority: CertificateAuthority

    init(authority: CertificateAuthority? = nil) throws {
        let url = FileManager.default.temporaryDirectory.appendingPathComponent(
            "flotilla-certs-\(UInt64.random(in: 0...UInt64.max))")
        try FileManager.default.createDirectory(at: url, withIntermediateDirectories: true)
        path = url.path
        self.authority = try authority ?? CertificateAuthority(days: 10)
    }

    deinit { try? FileManager.default.removeItem(atPath: path) }

    /// Issues a certificate for `name`, and writes the files of a `certs-dir` to the directory.
    ///
    /// - Parameters:
    ///   - start: The time at which the certificate is issued, in seconds relative to now.
    ///   - signer: The CA that signs the certificate, if it is not the CA that the directory trusts.
    func write(
        _ name: String, days: Int = 1, start: TimeInterval = 0, signer: CertificateAuthority? = nil
    ) throws {
        let issued = try (signer ?? authority).issue(
            CertifiedName(name), hosts: [], days: days, at: Date(timeIntervalSinceNow: start))
        try issued.write(to: path, authorities: authority.certificate.pem)
    }

    /// Writes a `certs-dir` whose certificate has only the given extensions and an empty subject, as other tools may
    /// issue it.
    func write(_ extensions: Certificate.Extensions) throws {
        let key = Certificate.PrivateKey(P256.Signing.PrivateKey())
        let certificate = try Certificate(
            version: .v3, serialNumber: Certificate.SerialNumber(), publicKey: key.publicKey,
            notValidBefore: Date(timeIntervalSinceNow: -60), notValidAfter: Date(timeIntervalSinceNow: 3_600),
            issuer: authority.certificate.subject, subject: DistinguishedName(), extensions: extensions,
            issuerPrivateKey: authority.key)
        try IssuedCertificate(certificate: certificate, key: key).write(
            to: path, authorities: authority.certificate.pem)
    }

    func credentials(of expected: String? = nil) async throws -> Credentials {
        try await Credentials(CertificateFiles(in: path), of: expected.map { try CertifiedName($0) })
    }

    func put(_ text: String, _ file: String) throws {
        try Data(text.utf8).write(to: URL(fileURLWithPath: "\(path)/\(file)"))
    }

    func content(_ file: String) throws -> String { try String(contentsOfFile: "\(path)/\(file)", encoding: .utf8) }

    func allow(_ permissions: mode_t, _ file: String) throws {
        guard chmod("\(path)/\(file)", permissions) == 0 else { throw CocoaError(.fileWriteNoPermission) }
    }
}
