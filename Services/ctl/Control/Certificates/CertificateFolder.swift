import FlotillaCommandLine
import FlotillaSecurity
import FlotillaWire
import Foundation
import X509

/// The directory in which `certs create` keeps a certificate authority (CA) and the certificates that the CA has
/// signed. It contains `authority`, and one `certs-dir` for each name, such as `node/n1` and `client/app`.
struct CertificateFolder {
    /// The lifetime of a new certificate authority, in days.
    private static let authorityDays = 3_650

    let path: String

    /// The certificate authority that signs new certificates, and the file that lists all trusted authorities.
    struct Authority {
        var signer: CertificateAuthority
        var file: SecurityFile
        var isNew: Bool
    }

    /// The certificate that `provide` has created or kept for a name.
    struct Provided {
        var name: CertifiedName
        var folder: String
        var isNew: Bool
        var expiry: Date
    }

    private var authorityFolder: String { "\(path)/authority" }

    /// Loads the certificate authority, or creates it if the directory has none.
    func authority() throws -> Authority {
        let (certificates, key) = ("\(authorityFolder)/ca.crt", "\(authorityFolder)/ca.key")
        let files = FileManager.default
        if files.fileExists(atPath: certificates) || files.fileExists(atPath: key) {
            return try authority(certificates, key)
        }
        try Self.make(authorityFolder, [.posixPermissions: 0o700])
        let signer = try CertificateAuthority(days: Self.authorityDays)
        try SecurityFile.put(signer.key.pem, at: key, isSecret: true)
        try SecurityFile.put(signer.certificate.pem, at: certificates)
        return Authority(signer: signer, file: try SecurityFile(certificates), isNew: true)
    }

    /// Loads an existing certificate authority. If `ca.crt` contains several certificates, the one that matches the key
    /// is used for signing, which allows the authority to be rotated.
    private func authority(_ certificates: String, _ key: String) throws -> Authority {
        let (file, key) = (try SecurityFile(certificates), try Credentials.key(SecurityFile(key)).key)
        let all = try Trust(file).authorities.bestFirst(at: .now)
        guard let own = all.first(where: { $0.publicKey == key.publicKey }) else {
            throw ControlFailure(
                ControlFailure.usage, "the key in \(authorityFolder) does not match any certificate in \(certificates)")
        }
        if let lapse = own.lapse(at: .now) {
            throw ControlFailure(
                ControlFailure.refused, lapse.text("the authority in \(authorityFolder)", authorities: certificates))
        }
        return Authority(signer: CertificateAuthority(certificate: own, key: key), file: file, isNew: false)
    }

    /// Creates or renews the certificate for a name. An existing certificate is kept if it is signed by `authority`,
    /// covers `hosts` and has more than a third of its lifetime left. New files are validated before they are written,
    /// so that unusable files never replace working files.
    func provide(
        _ name: CertifiedName, hosts: [GeneralName], days: Int, by authority: Authority
    ) async throws -> Provided {
        let (folder, authorities) = (folder(of: name), try authority.file.text)
        var hosts = hosts
        if let files = try? CertificateFiles(in: folder), let old = try? await Credentials(files, of: name).chain.first
        {
            let known = old.hosts
            if authority.signer.certificate.hasSigned(old), old.isFresh(at: .now), Set(hosts).isSubset(of: known),
                let kept = try? await Self.usable(files.trusting(authority.file))
            {
                let path = "\(folder)/\(CertificateFiles.authorities)"
                if try SecurityFile(path).text != authorities { try SecurityFile.put(authorities, at: path) }
                return Provided(name: name, folder: folder, isNew: false, expiry: kept.expiry)
            }
            hosts += known.filter { !hosts.contains($0) }
        }
        let issued = try authority.signer.issue(name, hosts: hosts, days: days)
        let new = try await Self.usable(CertificateFiles(issued, in: folder, authorities: authorities))
        try Self.make(folder)
        try issued.write(to: folder, authorities: authorities)
        return Provided(name: name, folder: folder, isNew: true, expiry: new.expiry)
    }

    /// Returns the credentials in files that are about to be written. Throws if a process could not use them now.
    private static func usable(_ files: CertificateFiles) async throws -> Credentials {
        func failure(_ reason: String) -> ControlFailure {
            ControlFailure(
                ControlFailure.refused, "the new files were not written, because they would be unusable: \(reason)")
        }
        let credentials: Credentials
        do { credentials = try await Credentials(files) } catch { throw failure("\(error)") }
        if let complaint = credentials.complaint(at: .now) { throw failure(complaint) }
        return credentials
    }

    /// Returns a warning for each certificate directory that is not in `names`, but that needs to be renewed or
    /// repaired.
    func leftOut(beside names: [CertifiedName], by authority: Authority) async throws -> [String] {
        let named = Set(names.map(folder(of:)))
        var lines: [String] = []
        for folder in try foldersBelow() where !named.contains(folder) {
            guard let need = await Self.need(of: folder, by: authority) else { continue }
            lines.append("\(folder) was not updated, because it is not in --node or --client: \(need)")
        }
        return lines
    }

    private static func need(of folder: String, by authority: Authority) async -> String? {
        let credentials: Credentials
        do { credentials = try await Credentials(CertificateFiles(in: folder)) } catch { return "\(error)" }
        if let problem = await credentials.problem(comparedWith: authority.file) { return problem }
        guard let certificate = credentials.chain.first else { return nil }
        if !authority.signer.certificate.hasSigned(certificate) {
            return "its certificate is from an earlier authority"
        }
        return certificate.isFresh(at: .now) ? nil : "its certificate expires on \(credentials.expiry.day)"
    }

    private func folder(of name: CertifiedName) -> String { "\(path)/\(name.role.rawValue)/\(name.name)" }

    /// Creates a directory and any missing parent directories.
    private static func make(_ folder: String, _ attributes: [FileAttributeKey: Any]? = nil) throws {
        do {
            try FileManager.default.createDirectory(
                atPath: folder, withIntermediateDirectories: true, attributes: attributes)
        } catch {
            let code = ((error as? CocoaError)?.underlying as? POSIXError)?.code.rawValue
            let reason = code.map { String(cString: strerror($0)) } ?? error.localizedDescription
            throw ControlFailure(ControlFailure.usage, "\(folder) can't be created: \(reason)")
        }
    }

    /// Returns the certificate directories to inspect: `path` itself if it contains a certificate, and otherwise its
    /// node and client subdirectories.
    func folders() throws -> [String] {
        if isCertsDirectory { return [path] }
        let found = try foldersBelow()
        guard !found.isEmpty else { throw ControlFailure(ControlFailure.usage, "there is no certificate in \(path)") }
        return found
    }

    private var isCertsDirectory: Bool {
        FileManager.default.fileExists(atPath: "\(path)/\(CertificateFiles.certificate)")
    }

    private func foldersBelow() throws -> [String] {
        let files = FileManager.default
        return try CertifiedName.Role.allCases.flatMap { role in
            let folder = "\(path)/\(role.rawValue)"
            guard files.fileExists(atPath: folder) else { return [String]() }
            return try files.contentsOfDirectory(atPath: folder).sorted().map { "\(folder)/\($0)" }
        }
    }

    /// Returns the list of trusted authorities (`authority/ca.crt`) that `certs create` copies into each certificate
    /// directory. Returns `nil` if the file is missing or inaccessible, as on a node's host.
    func sharedAuthorities() throws -> SecurityFile? {
        var top = path
        if isCertsDirectory {
            let role = URL(fileURLWithPath: path).standardizedFileURL.deletingLastPathComponent()
            guard CertifiedName.Role(rawValue: role.lastPathComponent) != nil else { return nil }
            top = role.deletingLastPathComponent().path
        }
        let file = "\(top)/authority/\(CertificateFiles.authorities)"
        return FileManager.default.fileExists(atPath: file) ? try SecurityFile(file) : nil
    }
}

extension Credentials {
    /// Returns a description of the problem with these credentials, or `nil` if they are currently usable and trust the
    /// same authorities as `shared`.
    ///
    /// - Parameter shared: the authorities that the rest of the fleet trusts; `nil` if unknown.
    func problem(comparedWith shared: SecurityFile?) async -> String? {
        if let complaint = complaint(at: .now) { return complaint }
        guard let shared else { return nil }
        let others: Credentials
        do { others = try await Credentials(files.trusting(shared)) } catch { return "\(error)" }
        if let complaint = others.complaint(at: .now) { return complaint }
        let (own, all) = (trust.authorities, others.trust.authorities)
        if let missing = all.first(where: { !own.contains($0) }) {
            return "its ca.crt lacks the authority \(missing.title) of \(shared.path)"
        }
        return own.first { !all.contains($0) }.map { "its ca.crt trusts \($0.title), which is not in \(shared.path)" }
    }
}

extension Certificate {
    /// The host names and IP addresses for which the certificate is valid.
    var hosts: [GeneralName] {
        ((try? extensions.subjectAlternativeNames) ?? SubjectAlternativeNames()).filter { $0.host != nil }
    }

    /// Returns whether more than a third of the certificate's lifetime is left.
    fileprivate func isFresh(at now: Date) -> Bool {
        3 * notValidAfter.timeIntervalSince(now) > notValidAfter.timeIntervalSince(notValidBefore)
    }
}
