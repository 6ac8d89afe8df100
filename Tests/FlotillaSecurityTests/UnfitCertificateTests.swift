import FlotillaSecurity
import FlotillaWire
import SwiftASN1
import TestSupport
import Testing
import X509

/// Tests that certificate files with which no connection could succeed are rejected, with the cause.
@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct UnfitCertificateTests {
    private typealias Made = ForeignCertificate

    /// Returns the error message for a chain with the given extensions in its intermediate CA and its leaf certificate,
    /// or "nothing" if the chain is accepted.
    private func refusal(
        of name: String = "node/n1", issuing: Certificate.Extensions = Certificate.Extensions(),
        leaf: Certificate.Extensions = Certificate.Extensions(), pathLength: Int? = nil
    ) async throws -> String {
        let root = try Made.authority("Root", pathLength: pathLength)
        let issuing = try Made.authority("Issuing", by: root, with: issuing)
        return await (try CertificateStage(issuing.issue(name, with: leaf), showing: [issuing], trusting: [root]))
            .refusal()
    }

    private let byIssuing = "certs/tls.crt is from the authority 'CN=Issuing', which"

    @Test(arguments: ["node/n1", "client/app"]) func `unusable key usages are found at load`(
        name: String
    ) async throws {
        #expect(try await refusal(of: name) == "nothing")
        #expect(
            try await refusal(of: name, issuing: .init { try ExtendedKeyUsage([.serverAuth]) })
                == "\(byIssuing) is not made for clientAuth")
        #expect(
            try await refusal(of: name, issuing: .init { KeyUsage(digitalSignature: true) })
                == "\(byIssuing) is not made for keyCertSign")
        #expect(
            try await refusal(of: name, leaf: .init { try ExtendedKeyUsage([.any]) })
                == "certs/tls.crt is not made for clientAuth")
        for usage in [KeyUsage(keyEncipherment: true), KeyUsage(keyAgreement: true)] {
            #expect(
                try await refusal(of: name, leaf: .init { usage }) == "certs/tls.crt is not made for digitalSignature")
        }
    }

    @Test func `a CA limited to clientAuth works for nodes, but cannot replace an HTTPS certificate`() async throws {
        let root = try Made.authority("Root")
        let issuing = try Made.authority("Issuing", by: root, with: .init { try ExtendedKeyUsage([.clientAuth]) })
        let limited = try await CertificateStage(issuing.issue(), showing: [issuing], trusting: [root]).credentials()
        let pages = try await PageCertificates(CertificateStage(root.issue(), trusting: [root]).credentials())
        let error = await #expect(throws: SecurityFileError.self) { try await pages.use(limited) }
        #expect(
            error?.description.hasSuffix("'CN=Issuing', which is not made for serverAuth, which HTTPS requires")
                == true)
        try await PageCertificates(limited).use(limited)
    }

    @Test func `the error names a violated constraint or an unsupported critical extension`() async throws {
        let policies = Certificate.Extension(
            oid: [2, 5, 29, 32], critical: true, value: [48, 8, 48, 6, 6, 4, 85, 29, 32, 0])
        #expect(
            try await refusal(issuing: .init([policies]))
                == "\(byIssuing) has the critical extension certificatePolicies, which is not supported")
        #expect(
            try await refusal(leaf: .init([Certificate.Extension(oid: [1, 2, 3], critical: true, value: [5, 0])]))
                == "certs/tls.crt has the critical extension 1.2.3, which is not supported")
        for name in [GeneralName.uniformResourceIdentifier("example.org"), .rfc822Name("example.org")] {
            #expect(
                try await refusal(issuing: .init { NameConstraints(permittedSubtrees: [name]) })
                    == "\(byIssuing) has name constraints on more than hosts and IP addresses, which is not supported")
        }
        #expect(
            try await refusal(issuing: .init { NameConstraints(permittedSubtrees: [.dnsName("example.org")]) })
                == "\(byIssuing) has name constraints that don't allow the hosts of the certificate")
        #expect(
            try await refusal(pathLength: 0)
                == "certs/tls.crt is from the authority 'CN=Root', which allows 0 authorities below it (pathlen), and there are 1"
        )
    }

    @Test func `the error names a missing CA, with control characters replaced`() async throws {
        let root = try Made.authority("Root")
        let unknown = "certs/tls.crt is from an authority that is not in certs/ca.crt:"
        let issuing = try Made.authority("Issu\ning", by: root)
        #expect(try await CertificateStage(issuing.issue(), trusting: [root]).refusal() == "\(unknown) 'CN=Issu?ing'")
        #expect(
            try await CertificateStage(root.issue(), trusting: [Made.authority("Root")]).refusal()
                == "\(unknown) 'CN=Root' (the file has a different one of this name)")
    }

    @Test func `two root CAs with the same name either work or are reported as ambiguous`() async throws {
        let roots = [try Made.authority("Root"), try Made.authority("Root")]
        var refusals: Set<String> = []
        for root in roots { refusals.insert(try await CertificateStage(root.issue(), trusting: roots).refusal()) }
        let cause =
            "is from one of several authorities named 'CN=Root', and has no authorityKeyIdentifier that says which"
        #expect(refusals == ["nothing", "certs/tls.crt \(cause)"])
    }
}
