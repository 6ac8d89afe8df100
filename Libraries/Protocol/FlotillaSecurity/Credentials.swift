import Crypto
import FlotillaWire
import SwiftASN1
import X509

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// What a process shows of itself, and whom it believes: the files of a `certs-dir`, read and checked.
package struct Credentials: Sendable {
    /// Whom the certificate names.
    package let name: CertifiedName
    /// The certificate, then those of authorities between it and one that others know.
    package let chain: [Certificate]
    /// Whose certificates count.
    package let trust: Trust
    /// What they were read from.
    package let files: CertificateFiles
    /// What stands in the files and is not used, a line for each.
    package let notes: [String]
    /// The certificate, and the authorities above it.
    let path: CertificatePath
    /// The key in DER.
    let key: [UInt8]
    /// When the files were checked. Of authorities that were prolonged, those of that time are used.
    let checkedAt: Date
    /// When the same files must be checked again, as a certificate in them begins or ends.
    let nextCheck: Date?

    /// The path of the file with the authorities that count, for messages.
    var authoritiesPath: String { files.authorities.path }

    /// When the certificate expires, or an authority above it if that is earlier.
    package var expiry: Date { path.expiry }

    /// The title of the authority that expires then; `nil` if it is the certificate itself.
    package var limitingAuthority: String? { path.limitingAuthority?.title }

    /// Reads and checks the files, and tries them in a handshake. It is no error if the certificate or an authority above it has
    /// expired, or is not valid yet: see `complaint`.
    ///
    /// - Parameter expected: whom the certificate must name; `nil` when everybody will do.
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

    /// What whoever runs the process should know now: the certificate, or an authority above it, has expired or is not valid yet.
    package func complaint(at now: Date) -> String? {
        guard let lapse = path.lapse(at: now) else { return nil }
        let text = lapse.text("the certificate of \(name)", authorities: authoritiesPath)
        if case .expired = lapse { return "\(text): make a new one with 'flotilla certs create'" }
        return text
    }

    /// Refuses to take the place of a certificate that is valid with one that nobody would believe now.
    func mayReplace(_ inUse: Credentials) throws(SecurityFileError) {
        let now = Date()
        guard inUse.complaint(at: now) == nil, let complaint = complaint(at: now) else { return }
        throw SecurityFileError(complaint)
    }
}

extension Trust {
    /// Reads a file of authorities.
    package init(_ file: SecurityFile) throws(SecurityFileError) {
        let all = try Credentials.certificates(file)
        for certificate in all {
            guard case .isCertificateAuthority = try? certificate.extensions.basicConstraints else {
                throw SecurityFileError(
                    "\(file.path) has a certificate that is not a CA certificate: \(certificate.title)")
            }
            // BoringSSL believes nobody whose chain does not end with an authority that has signed itself.
            guard all.contains(where: { $0.hasSigned(certificate) }) else {
                throw SecurityFileError(
                    "\(file.path) lacks the authority that has signed \(certificate.title): it must hold the root")
            }
        }
        self.init(authorities: all)
    }
}

extension Credentials {
    /// All certificates of a file, one at least.
    package static func certificates(_ file: SecurityFile) throws(SecurityFileError) -> [Certificate] {
        var all: [Certificate] = []
        for block in try PEMBlock.read(file).blocks {
            // Everybody may read this file.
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

    /// What a file of certificates has beside them, such as a list of revocations.
    private static func unused(in file: SecurityFile) throws(SecurityFileError) -> [String] {
        let (blocks, strayEnds) = try PEMBlock.read(file)
        return blocks.filter { !$0.isCertificate }.map {
            "\(file.path): the \($0.label) in line \($0.line) is not used"
        }
            + strayEnds.map {
                "\(file.path): what ends in line \($0) is not used, as no line begins with its -----BEGIN"
            }
    }

    /// The only key of a file that not everybody may read, and its bytes in DER.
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
            // Written anew, as BoringSSL does not read every encoding: it needs the public part in SEC1, for example.
            bytes = try key.serializeAsPEM().derBytes
        } catch {
            throw SecurityFileError("\(file.path) is corrupted, or is not \(Certificate.keyKinds)")
        }
        // BoringSSL does not accept what these sign, unless it is told to on both sides.
        if P521.Signing.PublicKey(key.publicKey) != nil || Curve25519.Signing.PublicKey(key.publicKey) != nil {
            throw SecurityFileError("\(file.path) must be \(Certificate.keyKinds)")
        }
        return (key, bytes)
    }
}

extension PEMBlock {
    /// Whether it is a private key, in whatever encoding.
    fileprivate var isKey: Bool { label.hasSuffix("PRIVATE KEY") }
    fileprivate var isCertificate: Bool { label == "CERTIFICATE" }
}
