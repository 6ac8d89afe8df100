import FlotillaWire
import Foundation
import TestSupport
import Testing
import X509

@testable import FlotillaSecurity

/// Tests certificate chains with intermediate CAs, and CAs that have been renewed with the same key.
@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct ChainTests {
    private typealias Made = ForeignCertificate
    private let day = ForeignCertificate.day

    @Test(arguments: ["Root", "Issuing"], [false, true])
    func `a chain expires with its earliest certificate`(short: String, isIssuingTrusted: Bool) async throws {
        let root = try Made.authority("Root", valid: -day...(short == "Root" ? 5 : 900) * day)
        let issuing = try Made.authority("Issuing", by: root, valid: -day...(short == "Issuing" ? 5 : 900) * day)
        let stage = try CertificateStage(
            issuing.issue(), showing: isIssuingTrusted ? [] : [issuing],
            trusting: isIssuingTrusted ? [root, issuing] : [root])
        let credentials = try await stage.credentials()
        let end = min(root.expiry, issuing.expiry)
        #expect(credentials.expiry == end && credentials.limitingAuthority == "'CN=\(short)'")
        #expect(credentials.complaint(at: .now) == nil)
        #expect(
            credentials.complaint(at: end + 1)
                == "the certificate of node/n1 is from the authority 'CN=\(short)', which expired on \(end.day)")
    }

    @Test func `an expired CA outside the chain does not affect the expiry of the credentials`() async throws {
        let (root, other) = (try Made.authority("Root"), try Made.authority("Other", valid: -2 * day...(-day)))
        let leaf = try root.issue()
        let credentials = try await CertificateStage(leaf, trusting: [other, root]).credentials()
        #expect(credentials.expiry == leaf.expiry && credentials.limitingAuthority == nil)
    }

    @Test func `credentials with an expired or not yet valid CA load, but do not replace valid ones`()
        async throws
    {
        let root = try Made.authority("Root")
        let good = try await CertificateStage(root.issue(), trusting: [root]).credentials()
        for (valid, words) in [(-2 * day...(-day), "which expired on"), (day...2 * day, "which is valid from")] {
            let issuing = try Made.authority("Issuing", by: root, valid: valid)
            let new = try await CertificateStage(issuing.issue(), showing: [issuing], trusting: [root]).credentials()
            let error = #expect(throws: SecurityFileError.self) { try new.mayReplace(good) }
            #expect(error?.description.contains("is from the authority 'CN=Issuing', \(words)") == true)
        }
    }

    @Test(arguments: [false, true]) func `a renewed CA is accepted in any file order`(
        isOldFirst: Bool
    ) async throws {
        let old = try Made.authority("Root", valid: -2 * day...(-day))
        let new = try Made.authority("Root", prolonging: old)
        let early = try Made.authority("Root", valid: day...1_000 * day, prolonging: old)
        let oldIssuing = try Made.authority("Issuing", by: old, valid: -2 * day...(-day))
        let issuing = try Made.authority("Issuing", by: new, prolonging: oldIssuing)
        func ordered(_ all: [Made]) -> [Made] { isOldFirst ? all : all.reversed() }
        for trusted in [[old, early, new], [oldIssuing, old, new]] {
            let leaf = try issuing.issue()
            let stage = try CertificateStage(leaf, showing: ordered([oldIssuing, issuing]), trusting: ordered(trusted))
            let settings = try TLSSettings(try await stage.credentials())
            #expect(settings.credentials.expiry == leaf.expiry)
            let listener = try await TLSListener(settings)
            #expect(try await Dialled(settings, to: listener.address).error == nil)
            try await listener.close()
        }
    }

    @Test func `a CA certificate is replaced by its renewal one minute before it expires`() async throws {
        let old = try Made.authority("Root", valid: -day...day)
        let new = try Made.authority("Root", prolonging: old)
        let credentials = try await CertificateStage(new.issue(), trusting: [old, new]).credentials()
        let next = try #require(credentials.nextCheck)
        #expect(next == old.expiry - 60)
        #expect(credentials.trust.current(at: next - 1) == [old.certificate, new.certificate])
        #expect(credentials.trust.current(at: next + 1) == [new.certificate])
    }

    @Test func `a certificate that names its CA by serial number expires with that CA certificate`() async throws {
        let old = try Made.authority("Root", valid: -day...day)
        let named = AuthorityKeyIdentifier(
            authorityCertIssuer: [.directoryName(old.certificate.subject)],
            authorityCertSerialNumber: old.certificate.serialNumber)
        let leaf = try old.issue(with: Certificate.Extensions { named })
        let stage = try CertificateStage(leaf, trusting: [Made.authority("Root", prolonging: old), old])
        #expect(try await stage.credentials().expiry == old.expiry)
    }

    @Test func `the files in use are revalidated on schedule, even if the new files are invalid`() async throws {
        let root = try Made.authority("Root")
        let stage = try CertificateStage(root.issue(), trusting: [root])
        var (files, first) = try await WatchedFiles<CertificateFiles, Credentials>.open {
            () throws(SecurityFileError) in
            try CertificateFiles(in: stage.path)
        } check: { (files) async throws(SecurityFileError) in
            try await Credentials(files)
        } nextCheck: { _ in
            .distantPast
        }
        try stage.put("", "tls.crt")
        guard case .renewed(let second) = await files.look() else { throw CancellationError() }
        #expect(second.files == first.files && second.checkedAt > first.checkedAt)
    }

    @Test func `a client's error names the expired CA in the server's chain`() async throws {
        let root = try Made.authority("Root")
        let issuing = try Made.authority("Issuing", by: root, valid: -2 * day...(-day))
        let late = try await CertificateStage(issuing.issue(), showing: [issuing], trusting: [root]).credentials()
        let good = try await CertificateStage(root.issue("client/app"), trusting: [root]).credentials()
        let listener = try await TLSListener(TLSSettings(late))
        #expect(
            try await Dialled(TLSSettings(good), to: listener.address).refusedHere
                == "the certificate of node/n1 is from the authority 'CN=Issuing', which expired on \(issuing.expiry.day)"
        )
        try await listener.close()
    }
}
