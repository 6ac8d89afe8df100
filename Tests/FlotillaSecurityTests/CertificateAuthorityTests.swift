import FlotillaSecurity
import FlotillaWire
import Foundation
import Testing
import X509

@Suite struct CertificateAuthorityTests {
    @Test func `an issued certificate names its owner and hosts, and allows server and client use`() throws {
        let authority = try CertificateAuthority(days: 10)
        let hosts = try ["n1", "10.0.0.7", "::1"].map { try #require(GeneralName(host: $0)) }
        let issued = try authority.issue(CertifiedName("node/n1"), hosts: hosts, days: 5)
        #expect(authority.certificate.hasSigned(issued.certificate))
        #expect(issued.certificate.publicKey == issued.key.publicKey)
        #expect(try issued.certificate.certifiedName == CertifiedName("node/n1"))
        let names = try #require(try issued.certificate.extensions.subjectAlternativeNames)
        #expect(names.compactMap(\.host) == ["n1", "10.0.0.7", "::1"])
        #expect(try issued.certificate.extensions.basicConstraints == .notCertificateAuthority)
        let uses = try #require(try issued.certificate.extensions.extendedKeyUsage)
        #expect(Array(uses) == [.serverAuth, .clientAuth])
    }

    @Test func `an issued certificate is backdated, and never outlives its CA`() throws {
        let authority = try CertificateAuthority(days: 10)
        let certificate = try authority.issue(CertifiedName("client/app"), hosts: [], days: 100).certificate
        #expect(certificate.lapse(at: Date(timeIntervalSinceNow: -3_000)) == nil)
        #expect(certificate.notValidAfter == authority.certificate.notValidAfter)
    }

    @Test func `each generated CA has a unique name`() throws {
        let names = try (0..<3).map { _ in try CertificateAuthority(days: 1).certificate.subject }
        #expect(Set(names).count == 3)
    }

    @Test(arguments: ["", "a b", "ä", "a/b", "node:1", String(repeating: "a", count: 254)])
    func `an invalid host name is rejected as a subject alternative name`(text: String) {
        #expect(GeneralName(host: text) == nil)
    }
}
