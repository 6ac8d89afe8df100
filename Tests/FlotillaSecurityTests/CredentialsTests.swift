import Crypto
import FlotillaSecurity
import FlotillaWire
import Foundation
import TestSupport
import Testing
import X509

@Suite(.realTime, .serialized) struct CredentialsTests {
    @Test func `valid credentials report their owner's name and their expiry`() async throws {
        let stage = try CertificateStage()
        try stage.write("node/my%20node", days: 3)
        let credentials = try await stage.credentials(of: "node/my%20node")
        #expect(credentials.name == .node(try NodeName("my node")))
        #expect(credentials.complaint(at: .now) == nil)
        #expect((2.9...3.1).contains(credentials.expiry.timeIntervalSinceNow / 86_400))
    }

    @Test(arguments: [CertificateFiles.authorities, CertificateFiles.certificate, CertificateFiles.key])
    func `the error for a missing certificate file names the file`(file: String) async throws {
        let stage = try CertificateStage()
        try stage.write("node/n1")
        try FileManager.default.removeItem(atPath: "\(stage.path)/\(file)")
        #expect(await stage.refusal() == "certs/\(file) is missing")
    }

    @Test func `a key file may be readable by its owner and group, but not by other users`() async throws {
        let stage = try CertificateStage()
        try stage.write("node/n1")
        for permissions: mode_t in [0o400, 0o440, 0o600, 0o640] {
            try stage.allow(permissions, "tls.key")
            #expect(await stage.refusal() == "nothing")
        }
        for permissions: mode_t in [0o604, 0o644, 0o666] {
            try stage.allow(permissions, "tls.key")
            #expect(await stage.refusal() == "everybody can read certs/tls.key: chmod 600 certs/tls.key")
        }
    }

    @Test func `a certificate for a different node or for a client is rejected`() async throws {
        let stage = try CertificateStage()
        try stage.write("node/n2")
        #expect(
            await stage.refusal(of: "node/n1") == "certs/tls.crt is the certificate of node/n2, and this is node n1")
        try stage.write("client/n1")
        #expect(
            await stage.refusal(of: "node/n1")
                == "certs/tls.crt is the certificate of client/n1, and this is node n1")
    }

    @Test func `a mismatched key and a certificate from an untrusted CA are rejected`() async throws {
        let stage = try CertificateStage()
        try stage.write("node/n1")
        let key = try stage.content("tls.key")
        try stage.write("node/n1")
        try stage.put(key, "tls.key")
        #expect(await stage.refusal() == "certs/tls.key is not the key of certs/tls.crt")
        let other = try CertificateAuthority(days: 10)
        try stage.write("node/n1", signer: other)
        #expect(
            await stage.refusal()
                == "certs/tls.crt is from an authority that is not in certs/ca.crt: \(other.certificate.title)")
    }

    @Test func `every CA in the CA file is trusted`() async throws {
        let stage = try CertificateStage()
        let other = try CertificateAuthority(days: 10)
        for signer in [stage.authority, other] {
            try stage.write("node/n1", signer: signer)
            try stage.put(try stage.authority.certificate.pem + "\n# the next one\n" + other.certificate.pem, "ca.crt")
            #expect(await stage.refusal() == "nothing")
        }
    }

    @Test func `an intermediate CA is rejected if its root is not in the CA file`() async throws {
        let stage = try CertificateStage()
        let key = Certificate.PrivateKey(P256.Signing.PrivateKey())
        let lower = try Certificate(
            version: .v3, serialNumber: Certificate.SerialNumber(), publicKey: key.publicKey,
            notValidBefore: Date(timeIntervalSinceNow: -60), notValidAfter: Date(timeIntervalSinceNow: 3_600),
            issuer: stage.authority.certificate.subject, subject: try DistinguishedName { CommonName("lower") },
            extensions: try Certificate.Extensions {
                Critical(BasicConstraints.isCertificateAuthority(maxPathLength: nil))
            }, issuerPrivateKey: stage.authority.key)
        try stage.write("node/n1", signer: CertificateAuthority(certificate: lower, key: key))
        try stage.put(lower.pem, "ca.crt")
        #expect(
            await stage.refusal()
                == "certs/ca.crt lacks the authority that has signed 'CN=lower': it must hold the root")
    }

    @Test func `an expired certificate loads with a warning`() async throws {
        let stage = try CertificateStage()
        try stage.write("client/app", days: 1, start: -3 * 86_400)
        let credentials = try await stage.credentials()
        let day = credentials.expiry.day
        #expect(
            credentials.complaint(at: .now)
                == "the certificate of client/app expired on \(day): make a new one with 'flotilla certs create'")
    }

    @Test func `the warning for a certificate that is not yet valid mentions the clock`() async throws {
        let stage = try CertificateStage()
        try stage.write("node/n1", start: 2 * 86_400)
        let credentials = try await stage.credentials()
        let noon = try Date("2011-12-17T12:00:30Z", strategy: .iso8601)
        let text = try #require(credentials.complaint(at: noon))
        #expect(text.hasPrefix("the certificate of node/n1 is valid from 20"))
        #expect(text.hasSuffix(" UTC, and the clock here says 2011-12-17 12:00: set it"))
    }

    @Test func `an expired CA is reported as expired, not as unknown`() async throws {
        let old = try CertificateAuthority(days: 1, at: Date(timeIntervalSinceNow: -5 * 86_400))
        let stage = try CertificateStage(authority: old)
        // Build the certificate directly, because `CertificateAuthority.issue` never lets a certificate outlive its CA.
        try stage.write(
            try Certificate.Extensions {
                SubjectAlternativeNames([.uniformResourceIdentifier("flotilla:node/n1")])
            })
        let day = old.certificate.notValidAfter.day
        #expect(
            try await stage.credentials().complaint(at: .now)
                == "the certificate of node/n1 is from the authority \(old.certificate.title), which expired on \(day)")
    }

    @Test(arguments: [
        ([], "names neither a node nor a client: it needs a URI such as flotilla:node/n1"),
        (["https://example.org"], "names neither a node nor a client: it needs a URI such as flotilla:node/n1"),
        (["flotilla:node/a", "flotilla:client/a"], "names more than one node or client"),
        (["flotilla:n1"], "names 'flotilla:n1': 'n1' begins neither with node/ nor with client/"),
    ])
    func `a certificate must name exactly one node or client`(uris: [String], reason: String) async throws {
        let stage = try CertificateStage()
        let names = SubjectAlternativeNames([.dnsName("n1")] + uris.map { .uniformResourceIdentifier($0) })
        // Mark the alternative names as critical, as X.509 requires and cert-manager does for a certificate without a
        // subject.
        try stage.write(try Certificate.Extensions { Critical(names) })
        #expect(await stage.refusal() == "certs/tls.crt \(reason)")
    }

    @Test func `a node's certificate must allow both server and client authentication`() async throws {
        let stage = try CertificateStage()
        for (name, uses, result) in [
            ("node/n1", [ExtendedKeyUsage.Usage.clientAuth], "certs/tls.crt is not made for serverAuth"),
            ("node/n1", [.serverAuth], "certs/tls.crt is not made for clientAuth"),
            ("client/app", [.clientAuth], "nothing"), ("node/n1", [.any, .clientAuth], "nothing"),
        ] {
            try stage.write(
                try Certificate.Extensions {
                    Critical(SubjectAlternativeNames([.uniformResourceIdentifier("flotilla:\(name)")]))
                    try ExtendedKeyUsage(uses)
                })
            #expect(await stage.refusal() == result)
        }
    }
}
