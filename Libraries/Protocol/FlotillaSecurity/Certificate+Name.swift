import FlotillaWire
import SwiftASN1
import X509

extension Certificate {
    /// Whom the certificate names. Only whoever has also seen that the certificate counts may believe it.
    package var certifiedName: CertifiedName {
        get throws(CertificateProblem) {
            let names: SubjectAlternativeNames?
            do { names = try extensions.subjectAlternativeNames } catch {
                throw .badName("has names that can't be read")
            }
            var found: CertifiedName?
            for case .uniformResourceIdentifier(let uri) in names ?? SubjectAlternativeNames() {
                let name: CertifiedName?
                do { name = try CertifiedName(uri: uri) } catch { throw .badName("names '\(uri)': \(error.reason)") }
                guard let name else { continue }
                guard found == nil else { throw .badName("names more than one node or client") }
                found = name
            }
            guard let found else {
                throw .badName("names neither a node nor a client: it needs a URI such as flotilla:node/n1")
            }
            return found
        }
    }

    /// The common name as the name of a client; `nil` if there is none, or it breaks the rule for names.
    var commonClientName: ClientName? {
        let attribute = subject.flatMap { $0 }.last { $0.type == .RDNAttributeType.commonName }
        guard let common = attribute.flatMap({ String($0.value) }) else { return nil }
        // `flotilla certs` writes `client/NAME` there, cut to the 64 characters that X.509 allows.
        // Other certificates have no such URI, so its absence is no error.
        if let whole = try? certifiedName, case .client(let name) = whole, whole.description.prefix(64) == common {
            return name
        }
        // A gateway that needs a name refuses the client, and logs the rule.
        return try? ClientName(common)
    }

    /// What messages call an authority.
    package var title: String { subject.title }
}

extension DistinguishedName {
    /// The name in quotes. Strangers choose it, so it is cut and has only characters that can be seen.
    var title: String {
        let scalars = description.unicodeScalars.prefix(200).map { scalar -> Unicode.Scalar in
            switch scalar.properties.generalCategory {
            case .control, .format, .lineSeparator, .paragraphSeparator: "?"
            default: scalar
            }
        }
        return "'\(String(String.UnicodeScalarView(scalars)))'"
    }
}
