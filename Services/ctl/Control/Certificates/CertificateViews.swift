import FlotillaSecurity
import FlotillaWire
import Foundation
import X509

/// What `certs create` prints as JSON for each name.
struct ProvidedView: Encodable {
    var name: String
    var folder: String
    var is_new: Bool
    var valid_until: String

    init(_ provided: CertificateFolder.Provided) {
        name = provided.name.description
        folder = provided.folder
        is_new = provided.isNew
        valid_until = provided.expiry.formatted(.iso8601)
    }
}

/// What `certs show` prints as JSON for each certificate.
struct CertificateView: Encodable {
    var folder: String
    /// The name in the certificate. This and the following details are omitted if the certificate can't be read.
    var name: String?
    var hosts: [String] = []
    var valid_from: String?
    /// When the certificate expires, or when an authority in its chain expires if that is earlier.
    var valid_until: String?
    /// The authority whose expiry determines `valid_until`; omitted if the certificate itself expires first.
    var limited_by: String?
    var problem: String?
    /// Notes on unused content in the files; missing if there is none.
    var notes: [String]?

    /// Reads and checks the certificate files in `folder`.
    ///
    /// - Parameter shared: the authorities that the rest of the fleet trusts; `nil` if unknown.
    init(_ folder: String, comparedWith shared: SecurityFile?) async {
        self.folder = folder
        var credentials: Credentials?
        do { credentials = try await Credentials(CertificateFiles(in: folder)) } catch { problem = "\(error)" }
        if let credentials {
            problem = await credentials.problem(comparedWith: shared)
            limited_by = credentials.limitingAuthority
            notes = credentials.notes.isEmpty ? nil : credentials.notes
        }
        // Read the certificate separately, so that its details are shown even if the other files are unusable.
        guard let file = try? SecurityFile("\(folder)/\(CertificateFiles.certificate)"),
            let certificate = try? Credentials.certificates(file).first
        else { return }
        name = try? certificate.certifiedName.description
        hosts = certificate.hosts.compactMap(\.host)
        valid_from = certificate.notValidBefore.formatted(.iso8601)
        valid_until = (credentials?.expiry ?? certificate.notValidAfter).formatted(.iso8601)
    }

    /// The line that `certs show` prints for this certificate in text format.
    var text: String {
        let limit = limited_by.map { ", when the authority \($0) expires" } ?? ""
        let parts: [String?] = [
            folder, name, valid_until.map { "valid until \($0.prefix(10))\(limit)" },
            hosts.isEmpty ? nil : hosts.joined(separator: ","),
            problem.map { "problem: \($0)" },
        ]
        return parts.compactMap { $0 }.joined(separator: "\t")
    }
}
