import Crypto
import FlotillaWire
import SwiftASN1
import X509

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// A process's certificate, private key and trusted CAs, loaded from a `certs-dir` and validated.
package struct Credentials: Sendable {
    /// The node or client that the process's certificate names.
    package let name: CertifiedName
    /// The chain that the process presents: its certificate, followed by any intermediate CAs.
    package let chain: [Certificate]
    /// The CAs that the process trusts.
    package let trust: Trust
    /// The files from which the credentials were loaded.
    package let files: CertificateFiles
    /// One warning for each item in the certificate files that is ignored, such as a revocation list.
    package let notes: [String]
    /// The certification path from the process's certificate to a trusted root CA.
    let path: CertificatePath
    /// The DER-encoded private key.
    let key: [UInt8]
    /// The time at which the files were validated. If a CA has been renewed, this time selects which of its
    /// certificates is used.
    let checkedAt: Date
    /// The time at which the unchanged files must be validated again, because a certificate in them becomes valid or
    /// expires.
    let nextCheck: Date?

    /// The path of the file with the trusted CAs, for error messages.
    var authoritiesPath: String { files.authorities.path }

    /// The earliest expiry time of the certificate and of the CAs in its chain.
    package var expiry: Date { path.expiry }

    /// The name of the CA whose expiry determines `expiry`, or `nil` if the certificate itself expires first.
    package var limitingAuthority: String? { path.limitingAuthority?.title }

    /// Parses and validates the files, and tests them in an in-memory handshake. Does not throw if the certificate or
    /// one of its CAs is expired or not yet valid. Use `complaint(at:)` to detect that case.
    ///
    /// - Parameter expected: The node or client that the certificate must name, or `nil` to accept any name.
    package init(_ files: CertificateFiles, of expected: CertifiedName? = nil) async throws(SecurityFileError) {
        self.files = files
        let (file, authorities, now) = (files.certificate.path, files.authorities.path, Date())
        trust = try Trust(files.authorities)
        let all = try Self.certificates(files.certificate)
        let (leaf, shown) = (all[0], Array(all.dropFirst()))
        chain = [leaf] + shown.current(at: now)
        (checkedAt, nextCheck) = (now, (all + trust.authorities).nextChange(after: now))
        notes = try Self.unused(in: files.authorities) + Self.unused(in: files.certificate)
        let privateKey: Certificate.PrivateKey
        (privateKey, key) = try Self.key(files.key)
        guard privateKey.publicKey == leaf.publicKey else {
            throw SecurityFileError("\(files.key.path) is not the key of \(file)")
        }
        do { name = try leaf.certifiedName } catch {
            throw SecurityFileError(error.text(file, authorities: authorities))
        }
        if let expected, name != expected {
            throw SecurityFileError(
                "\(file) is the certificate of \(name), and this is \(expected.role) \(expected.name)")
        }
        let found = trust.path(from: leaf, over: shown, at: now)
        path = found ?? CertificatePath(leaf: leaf, authorities: [])
        let uses: [Trust.Use] = name.role == .node ? [.accepting, .dialling] : [.dialling]
        let problem =
            await trust.problem(of: chain, for: uses)
            ?? (found == nil ? trust.missingAuthority(of: leaf, over: shown) : nil)
        if let problem, !problem.isLapse { throw SecurityFileError(problem.text(file, authorities: authorities)) }
        try shakeHandsWithItself()
    }

    /// Returns a warning for the operator if the certificate or one of its CAs is expired or not yet valid at `now`.
    package func complaint(at now: Date) -> String? {
        guard let lapse = path.lapse(at: now) else { return nil }
        let text = lapse.text("the certificate of \(name)", authorities: authoritiesPath)
        if case .expired = lapse { return "\(text): make a new one with 'flotilla certs create'" }
        return text
    }

    /// Throws if these credentials are expired or not yet valid while the credentials `inUse` are still valid. The
    /// check prevents a reload from replacing a working certificate.
    func mayReplace(_ inUse: Credentials) throws(SecurityFileError) {
        let now = Date()
        guard inUse.complaint(at: now) == nil, let complaint = complaint(at: now) else { return }
        throw SecurityFileError(complaint)
    }
}

extension Trust {
    /// Loads the trusted CAs from a PEM file. Throws if a certificate is not a CA, or if its issuer is missing from the
    /// file.
    package init(_ file: SecurityFile) throws(SecurityFileError) {
        let all = try Credentials.certificates(file)
        for certificate in all {
            guard case .isCertificateAuthority = try? certificate.extensions.basicConstraints else {
                throw SecurityFileError(
                    "\(file.path) has a certificate that is not a CA certificate: \(certificate.title)")
            }
            // Require every issuer to be in the file, because BoringSSL accepts only chains that end in a self-signed
            // root.
            guard all.contains(where: { $0.hasSigned(certificate) }) else {
                throw SecurityFileError(
                    "\(file.path) lacks the authority that has signed \(certificate.title): it must hold the root")
            }
        }
        self.init(authorities: all)
    }
}

extension Credentials {
    /// Returns all certificates in a PEM file. Throws if the file has no certificate or contains a private key.
    package static func certificates(_ file: SecurityFile) throws(SecurityFileError) -> [Certificate] {
        var all: [Certificate] = []
        for block in try PEMBlock.read(file).blocks {
            // Reject a private key here, because certificate files are usually readable by all users.
            if block.isKey { throw SecurityFileError("\(file.path) must not contain a private key") }
            guard block.isCertificate else { continue }
            do { all.append(try Certificate(reading: block.bytes)) } catch {
                throw SecurityFileError(
                    error.text("\(file.path): the certificate in line \(block.line)", authorities: ""))
            }
        }
        guard !all.isEmpty else { throw SecurityFileError("\(file.path) has no certificate in PEM") }
        return all
    }

    /// Returns a warning for each item in a certificate file that is ignored, such as a revocation list.
    private static func unused(in file: SecurityFile) throws(SecurityFileError) -> [String] {
        let (blocks, strayEnds) = try PEMBlock.read(file)
        return blocks.filter { !$0.isCertificate }.map {
            "\(file.path): the \($0.label) in line \($0.line) is not used"
        }
            + strayEnds.map {
                "\(file.path): what ends in line \($0) is not used, as no line begins with its -----BEGIN"
            }
    }

    /// Parses the single private key in a PEM file, and returns the key with its DER encoding. Throws if all users can
    /// access the file, or if the key is encrypted or of an unsupported type.
    package static func key(
        _ file: SecurityFile
    ) throws(SecurityFileError) -> (key: Certificate.PrivateKey, bytes: [UInt8]) {
        try file.requireSecrecy()
        let blocks = try PEMBlock.read(file).blocks.filter(\.isKey)
        guard let block = blocks.first else { throw SecurityFileError("\(file.path) has no private key in PEM") }
        guard blocks.count == 1 else { throw SecurityFileError("\(file.path) has more than one private key") }
        guard !block.isEncrypted else {
            throw SecurityFileError("\(file.path) is encrypted, which is not supported: use a key without a password")
        }
        let key: Certificate.PrivateKey
        let bytes: [UInt8]
        do {
            key = try Certificate.PrivateKey(pemDocument: PEMDocument(type: block.label, derBytes: block.bytes))
            // Re-encode the key, because BoringSSL cannot read every encoding. For example, it requires the public part
            // in a SEC1 key.
            bytes = try key.serializeAsPEM().derBytes
        } catch {
            throw SecurityFileError("\(file.path) is corrupted, or is not \(Certificate.keyKinds)")
        }
        // Reject P-521 and Ed25519 keys, because BoringSSL accepts their signatures only if both sides enable them
        // explicitly.
        if P521.Signing.PublicKey(key.publicKey) != nil || Curve25519.Signing.PublicKey(key.publicKey) != nil {
            throw SecurityFileError("\(file.path) must be \(Certificate.keyKinds)")
        }
        return (key, bytes)
    }
}

extension PEMBlock {
    /// Whether the PEM block contains a private key, in any encoding.
    fileprivate var isKey: Bool { label.hasSuffix("PRIVATE KEY") }
    fileprivate var isCertificate: Bool { label == "CERTIFICATE" }
}
