import SwiftASN1
import X509

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// The authorities whose certificates count here.
package struct Trust: Sendable {
    package let authorities: [Certificate]

    /// What a certificate must be made for.
    package enum Use: Sendable {
        /// The side that accepts a connection.
        case accepting
        /// The side that dials.
        case dialling
    }

    /// Looks at a certificate and what it shows of its authorities.
    ///
    /// - Parameter chain: the certificate first.
    /// - Returns: the first problem; `nil` when the certificate counts.
    package func problem(of chain: [Certificate], for uses: [Use]) async -> CertificateProblem? {
        guard let leaf = chain.first else { return .unfit("is missing") }
        let now = Date()
        if let lapse = leaf.lapse(at: now) { return lapse }
        for use in uses where !leaf.serves(for: use) { return .wrongUse(use.name) }
        var verifier = Verifier(rootCertificates: CertificateStore(authorities)) {
            RFC5280Policy()
            ReadExtensions()
        }
        let result = await verifier.validate(leaf: leaf, intermediates: CertificateStore(chain.dropFirst()))
        guard case .couldNotValidate(let failures) = result else { return nil }
        let shown = Array(chain.dropFirst())
        guard let path = path(from: leaf, over: shown, at: now) else { return missingAuthority(of: leaf, over: shown) }
        // The library's own reasons are long, and for people who know X.509.
        let reason = failures.first.map { ": \($0.policyFailureReason.description.prefix(200))" } ?? ""
        return path.lapse(at: now) ?? path.unmetCondition
            ?? .unfit("does not meet the conditions of its authority\(reason)")
    }

    /// The authorities for BoringSSL. It prefers these to what the other side shows, so intermediate ones must be valid.
    func current(at now: Date) -> [Certificate] {
        authorities.current(at: now).filter { $0.subject == $0.issuer || $0.lapse(at: now) == nil }
    }
}

// MARK: Paths

extension Trust {
    /// The way from a certificate to a root, by signatures alone: over authorities that are valid if there is such a way, and
    /// over those that last longest.
    ///
    /// - Parameter shown: the authorities that come with the certificate.
    /// - Returns: `nil` if there is none.
    func path(from leaf: Certificate, over shown: [Certificate], at now: Date) -> CertificatePath? {
        let all = (authorities + shown).bestFirst(at: now)
        for var candidates in [all.filter { $0.lapse(at: now) == nil }, all] {
            if let found = signers(above: leaf, &candidates) { return CertificatePath(leaf: leaf, authorities: found) }
        }
        return nil
    }

    /// - Parameter candidates: each is taken out when it is tried, so that the search is short whatever is shown.
    private func signers(above certificate: Certificate, _ candidates: inout [Certificate]) -> [Certificate]? {
        while let place = candidates.firstIndex(where: { $0.isNamed(by: certificate) && $0.hasSigned(certificate) }) {
            let signer = candidates.remove(at: place)
            if authorities.contains(signer), signer.hasSigned(signer) { return [signer] }
            if let rest = signers(above: signer, &candidates) { return [signer] + rest }
        }
        return nil
    }

    /// Why there is no way from a certificate to a root.
    func missingAuthority(of leaf: Certificate, over shown: [Certificate]) -> CertificateProblem {
        var (top, rest) = (leaf, shown)
        while let place = rest.firstIndex(where: { $0.hasSigned(top) }) { top = rest.remove(at: place) }
        let isNameTaken = authorities.contains { $0.subject == top.issuer }
        return .unknownAuthority(top.issuer.title + (isNameTaken ? " (the file has a different one of this name)" : ""))
    }

    /// Whether BoringSSL can take a different authority of the same name for one on a path.
    func namesake(in path: CertificatePath) -> CertificateProblem? {
        for (signed, signer) in zip([path.leaf] + path.authorities, path.authorities) {
            guard authorities.contains(where: { $0.isNamed(by: signed) && $0.publicKey != signer.publicKey }) else {
                continue
            }
            return .unfit(
                "is from one of several authorities named \(signer.title), and has no authorityKeyIdentifier that says which"
            )
        }
        return nil
    }
}

extension Trust.Use {
    var name: String {
        switch self {
        case .accepting: "serverAuth"
        case .dialling: "clientAuth"
        }
    }

    var usage: ExtendedKeyUsage.Usage {
        switch self {
        case .accepting: .serverAuth
        case .dialling: .clientAuth
        }
    }
}

/// What is looked at here, and not by the policies of the library: they refuse certificates in which it is marked critical.
struct ReadExtensions: VerifierPolicy {
    let verifyingCriticalExtensions: [ASN1ObjectIdentifier] = [
        .X509ExtensionID.subjectAlternativeName, .X509ExtensionID.extendedKeyUsage,
    ]

    func chainMeetsPolicyRequirements(chain: UnverifiedCertificateChain) async -> PolicyEvaluationResult {
        .meetsPolicy
    }
}

extension Certificate {
    /// Whether it is too early or too late for the certificate.
    package func lapse(at now: Date) -> CertificateProblem? {
        if now > notValidAfter { return .expired(notValidAfter) }
        if now < notValidBefore { return .notYetValid(notValidBefore, now: now) }
        return nil
    }

    /// Certificates that don't say what they are for serve for everything.
    func serves(for use: Trust.Use) -> Bool {
        do {
            guard let usages = try extensions.extendedKeyUsage else { return true }
            return usages.contains(use.usage) || usages.contains(.any)
        } catch {
            return false
        }
    }

    /// Whether this is the authority that another certificate names, by all that it says about it.
    fileprivate func isNamed(by certificate: Certificate) -> Bool {
        guard subject == certificate.issuer else { return false }
        guard let named = try? certificate.extensions.authorityKeyIdentifier else { return true }
        if let serial = named.authorityCertSerialNumber, serial != serialNumber { return false }
        guard let wanted = named.keyIdentifier, let own = try? extensions.subjectKeyIdentifier else { return true }
        return wanted == own.keyIdentifier
    }

    /// Whether the key of this certificate has signed the other one.
    package func hasSigned(_ certificate: Certificate) -> Bool {
        subject == certificate.issuer && publicKey.isValidSignature(certificate.signature, for: certificate)
    }
}
