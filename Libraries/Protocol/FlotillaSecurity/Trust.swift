import SwiftASN1
import X509

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// The set of trusted certificate authorities (CAs), against which certificates are verified.
package struct Trust: Sendable {
    package let authorities: [Certificate]

    /// The side of a connection for which a certificate must be valid.
    package enum Use: Sendable {
        /// The server side, which requires the `serverAuth` usage.
        case accepting
        /// The client side, which requires the `clientAuth` usage.
        case dialling
    }

    /// Verifies a certificate chain against the trusted CAs, for each of `uses`.
    ///
    /// - Parameter chain: The leaf certificate, followed by any intermediate CAs.
    /// - Returns: The first problem found, or `nil` if the chain is valid.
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
        // Use the X.509 library's reason only as a truncated fallback, because its messages are long and technical.
        let reason = failures.first.map { ": \($0.policyFailureReason.description.prefix(200))" } ?? ""
        return path.lapse(at: now) ?? path.unmetCondition
            ?? .unfit("does not meet the conditions of its authority\(reason)")
    }

    /// Returns the CA certificates to give to BoringSSL. Omits intermediate CAs that are not valid at `now`, because
    /// BoringSSL prefers these certificates to those that the peer presents.
    func current(at now: Date) -> [Certificate] {
        authorities.current(at: now).filter { $0.subject == $0.issuer || $0.lapse(at: now) == nil }
    }
}

// MARK: Paths

extension Trust {
    /// Builds a certification path from `leaf` to a trusted root, without checking constraints. Prefers CAs that are
    /// currently valid, and then CAs that expire latest.
    ///
    /// - Parameter shown: The intermediate CAs that were presented with the certificate.
    /// - Returns: `nil` if no path exists.
    func path(from leaf: Certificate, over shown: [Certificate], at now: Date) -> CertificatePath? {
        let all = (authorities + shown).bestFirst(at: now)
        for var candidates in [all.filter { $0.lapse(at: now) == nil }, all] {
            if let found = signers(above: leaf, &candidates) { return CertificatePath(leaf: leaf, authorities: found) }
        }
        return nil
    }

    /// Returns the chain of CAs from the issuer of `certificate` to a trusted root, or `nil` if there is no such chain.
    ///
    /// - Parameter candidates: The CAs to try. Each is removed once it has been tried, which bounds the search for any
    ///   input.
    private func signers(above certificate: Certificate, _ candidates: inout [Certificate]) -> [Certificate]? {
        while let place = candidates.firstIndex(where: { $0.isNamed(by: certificate) && $0.hasSigned(certificate) }) {
            let signer = candidates.remove(at: place)
            if authorities.contains(signer), signer.hasSigned(signer) { return [signer] }
            if let rest = signers(above: signer, &candidates) { return [signer] + rest }
        }
        return nil
    }

    /// Returns the problem for a certificate without a path to a trusted root, which names the missing CA.
    func missingAuthority(of leaf: Certificate, over shown: [Certificate]) -> CertificateProblem {
        var (top, rest) = (leaf, shown)
        while let place = rest.firstIndex(where: { $0.hasSigned(top) }) { top = rest.remove(at: place) }
        let isNameTaken = authorities.contains { $0.subject == top.issuer }
        return .unknownAuthority(top.issuer.title + (isNameTaken ? " (the file has a different one of this name)" : ""))
    }

    /// Returns a problem if BoringSSL could confuse a CA in `path` with another trusted CA that has the same name but a
    /// different key.
    func duplicate(in path: CertificatePath) -> CertificateProblem? {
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

/// A verifier policy that accepts the subject alternative name and extended key usage extensions, which Flotilla checks
/// itself. Without this policy, the X.509 library rejects certificates that mark these extensions as critical.
struct ReadExtensions: VerifierPolicy {
    let verifyingCriticalExtensions: [ASN1ObjectIdentifier] = [
        .X509ExtensionID.subjectAlternativeName, .X509ExtensionID.extendedKeyUsage,
    ]

    func chainMeetsPolicyRequirements(chain: UnverifiedCertificateChain) async -> PolicyEvaluationResult {
        .meetsPolicy
    }
}

extension Certificate {
    /// Returns a problem if the certificate is expired or not yet valid at `now`.
    package func lapse(at now: Date) -> CertificateProblem? {
        if now > notValidAfter { return .expired(notValidAfter) }
        if now < notValidBefore { return .notYetValid(notValidBefore, now: now) }
        return nil
    }

    /// Returns whether the certificate's extended key usage allows `use`. A certificate without that extension allows
    /// every use.
    func serves(for use: Trust.Use) -> Bool {
        do {
            guard let usages = try extensions.extendedKeyUsage else { return true }
            return usages.contains(use.usage) || usages.contains(.any)
        } catch {
            return false
        }
    }

    /// Returns whether this CA matches the issuer name of `certificate`, and also its authority key identifier if it
    /// has one.
    fileprivate func isNamed(by certificate: Certificate) -> Bool {
        guard subject == certificate.issuer else { return false }
        guard let named = try? certificate.extensions.authorityKeyIdentifier else { return true }
        if let serial = named.authorityCertSerialNumber, serial != serialNumber { return false }
        guard let wanted = named.keyIdentifier, let own = try? extensions.subjectKeyIdentifier else { return true }
        return wanted == own.keyIdentifier
    }

    /// Returns whether this certificate is the issuer of `certificate`, by checking the issuer name and the signature.
    package func hasSigned(_ certificate: Certificate) -> Bool {
        subject == certificate.issuer && publicKey.isValidSignature(certificate.signature, for: certificate)
    }
}
