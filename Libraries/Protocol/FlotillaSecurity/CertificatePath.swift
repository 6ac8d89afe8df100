import SwiftASN1
import X509

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// A certification path: a leaf certificate and its chain of CAs up to a root. Each CA has signed the preceding
/// certificate.
struct CertificatePath: Sendable {
    let leaf: Certificate
    /// The CA certificates, from the leaf's issuer to the root.
    let authorities: [Certificate]

    /// The earliest expiry time of any certificate in the path.
    var expiry: Date { authorities.reduce(leaf.notValidAfter) { min($0, $1.notValidAfter) } }

    /// The CA whose expiry determines `expiry`, or `nil` if the leaf certificate expires before all CAs.
    var limitingAuthority: Certificate? { authorities.first { $0.notValidAfter == expiry } }

    /// Returns a problem if any certificate in the path is expired or not yet valid at `now`. An expired CA is reported
    /// first, because renewing the leaf certificate would not help in that case.
    func lapse(at now: Date) -> CertificateProblem? {
        if let late = authorities.last(where: { now > $0.notValidAfter }) {
            return .expiredAuthority(late.title, late.notValidAfter)
        }
        let early = authorities.last { now < $0.notValidBefore }
        return leaf.lapse(at: now) ?? early.map { .earlyAuthority($0.title, $0.notValidBefore, now: now) }
    }
}

/// Diagnoses why a certificate was rejected. The TLS and X.509 libraries make the decision, but give no useful reason.
/// These checks ignore extensions that cannot be parsed, so that the library's own error is shown in that case.
extension CertificatePath {
    /// Returns the key usage restriction that makes BoringSSL or a browser reject the certificate for `use`, or `nil`
    /// if there is none.
    func restriction(for use: Trust.Use) -> CertificateProblem? {
        if leaf.lacks(use) { return .wrongUse(use.name) }
        if (try? leaf.extensions.keyUsage)?.digitalSignature == false { return .wrongUse("digitalSignature") }
        for authority in authorities {
            if authority.lacks(use) { return .unfit(by: authority, "is not made for \(use.name)") }
            if (try? authority.extensions.keyUsage)?.keyCertSign == false {
                return .unfit(by: authority, "is not made for keyCertSign")
            }
        }
        return nil
    }

    /// The first violated constraint or unsupported critical extension in the path, or `nil` if there is none.
    var unmetCondition: CertificateProblem? {
        if let name = leaf.unknownCriticalExtension {
            return .unfit("has the critical extension \(name), which is not supported")
        }
        for (below, authority) in authorities.enumerated() {
            if let name = authority.unknownCriticalExtension {
                return .unfit(by: authority, "has the critical extension \(name), which is not supported")
            }
            guard case .isCertificateAuthority(let limit) = try? authority.extensions.basicConstraints else {
                return .unfit(by: authority, "is not marked as an authority (CA:TRUE)")
            }
            if let limit, below > limit {
                return .unfit(by: authority, "allows \(limit) authorities below it (pathlen), and there are \(below)")
            }
        }
        return nameConstraint
    }

    /// A problem that names the CA with name constraints as the cause of the rejection, or `nil` if no CA in the path
    /// has name constraints. Use this diagnosis last, because it does not check whether the certificate's hosts
    /// actually violate the constraints.
    private var nameConstraint: CertificateProblem? {
        let limited = authorities.filter { $0.extensions[oid: .X509ExtensionID.nameConstraints] != nil }
        if let authority = limited.first(where: { !$0.limitsOnlyHosts }) {
            return .unfit(
                by: authority, "has name constraints on more than hosts and IP addresses, which is not supported")
        }
        return limited.first.map {
            .unfit(by: $0, "has name constraints that don't allow the hosts of the certificate")
        }
    }
}

extension CertificateProblem {
    fileprivate static func unfit(by authority: Certificate, _ reason: String) -> CertificateProblem {
        .unfit("is from the authority \(authority.title), which \(reason)")
    }
}

extension Certificate {
    /// Returns whether the certificate has an extended key usage list that omits `use`. `anyExtendedKeyUsage` is not
    /// treated as a match.
    fileprivate func lacks(_ use: Trust.Use) -> Bool {
        (try? extensions.extendedKeyUsage)?.contains(use.usage) == false
    }

    fileprivate var unknownCriticalExtension: String? {
        let known = RFC5280Policy().verifyingCriticalExtensions + ReadExtensions().verifyingCriticalExtensions
        guard let oid = extensions.first(where: { $0.critical && !known.contains($0.oid) })?.oid else { return nil }
        let names: [ASN1ObjectIdentifier: String] = [
            [2, 5, 29, 32]: "certificatePolicies", [2, 5, 29, 33]: "policyMappings",
            [2, 5, 29, 36]: "policyConstraints",
            [2, 5, 29, 54]: "inhibitAnyPolicy",
        ]
        return names[oid] ?? "\(oid)"
    }

    fileprivate var limitsOnlyHosts: Bool {
        guard let constraints = try? extensions.nameConstraints else { return false }
        return (constraints.permittedSubtrees + constraints.excludedSubtrees).allSatisfy { name in
            switch name {
            case .dnsName, .ipAddress: true
            default: false
            }
        }
    }
}
