import Foundation
import TestSupport
import Testing

/// Tests a node's TLS with `openssl s_client`.
@Suite(
    .serialized, .timeLimit(.minutes(4)), .withoutCertificates("its fleets have certificates of their own"),
    .realProcesses, .requires("openssl"))
struct OpenSSLTests {
    @Test func `a node accepts an openssl connection only with TLS 1.3 and a client certificate`() async throws {
        try await CertificateFolder.with { certificates in
            try await LocalCluster.with(1, ownFlags: certificates.flags) { cluster in
                let node = cluster["n1"]
                let welcome = try await certificates.openssl("client/app", to: node)
                #expect(welcome.contains("New, TLSv1.3") && welcome.contains(CertificateFolder.answer), "\(welcome)")
                let nobody = try await certificates.openssl(nil, to: node)
                #expect(nobody.contains("alert number 116") && !nobody.contains(CertificateFolder.answer), "\(nobody)")
                let old = try await certificates.openssl("client/app", to: node, "-tls1_2")
                #expect(old.contains("alert number 70") && !old.contains(CertificateFolder.answer), "\(old)")
            }
        }
    }

    /// This needs its own test, because TLS does not verify the certificate again when a session is resumed.
    @Test func `a TLS session can't be resumed after its certificate has expired`() async throws {
        try await CertificateFolder.with { certificates in
            try await LocalCluster.with(1, ownFlags: certificates.flags) { cluster in
                let ticket = "'\(certificates.directory("session"))'"
                try certificates.shorten(seconds: 8)
                let expiry = ContinuousClock.now + .seconds(9)
                let first = try await certificates.openssl("client/app", to: cluster["n1"], "-sess_out \(ticket)")
                #expect(first.contains(CertificateFolder.answer), "\(first)")
                let second = try await certificates.openssl("client/app", to: cluster["n1"], "-sess_in \(ticket)")
                #expect(second.contains("Reused, TLSv1.3") && second.contains(CertificateFolder.answer), "\(second)")
                // Wait until the certificate has expired.
                try await Task.sleep(until: expiry, clock: .continuous)
                let third = try await certificates.openssl("client/app", to: cluster["n1"], "-sess_in \(ticket)")
                #expect(!third.contains(CertificateFolder.answer), "\(third)")
            }
        }
    }
}
