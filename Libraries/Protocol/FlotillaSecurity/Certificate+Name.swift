import FlotillaWire
import SwiftASN1
import X509

extension Certificate {
    /// The node or client that the certificate's `flotilla:` URI names. The name is trustworthy only if the caller has
    /// also verified the certificate.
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

    /// The client name derived from the certificate's common name, or `nil` if the common name is missing or is not a
    /// valid name.
    var commonClientName: ClientName? {
        let attribute = subject.flatMap { $0 }.last { $0.type == .RDNAttributeType.commonName }
        guard let common = attribute.flatMap({ String($0.value) }) else { return nil }
        // `flotilla certs` sets the common name to `client/NAME`, truncated to X.509's limit of 64 characters, so take
        // the full name from the `flotilla:` URI. Other certificates have no such URI, which is not an error.
        if let whole = try? certifiedName, case .client(let name) = whole, whole.description.prefix(64) == common {
            return name
        }
        // Return `nil` for an invalid name. A gateway that requires a name then rejects the client, and logs the naming
        // rule.
        return try? ClientName(common)
    }

    /// The certificate's subject in quotes, which identifies a CA in error messages.
    package var title: String { subject.title }
}

extension DistinguishedName {
    /// The distinguished name in quotes, for error messages. The name is untrusted input, so it is truncated and its
    /// control characters are replaced.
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
