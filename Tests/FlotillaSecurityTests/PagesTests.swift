import FlotillaSecurity
import FlotillaWire
import Foundation
import TestSupport
import Testing
import X509

/// Tests the password and the certificate of the HTTPS status and metrics pages.
@Suite(.realTime) struct PagesTests {
    private func password(_ text: String, permissions: mode_t = 0o600) throws -> PagePassword {
        let stage = try CertificateStage()
        try stage.put(text, "password")
        try stage.allow(permissions, "password")
        do { return try PagePassword(SecurityFile("\(stage.path)/password")) } catch {
            throw Complaint(text: "\(error)".replacing("\(stage.path)/", with: ""))
        }
    }

    private struct Complaint: Error, Equatable { let text: String }

    @Test func `a password file's surrounding whitespace and byte order mark are ignored`() throws {
        for text in ["open sesame", "open sesame\n", "\u{FEFF} open sesame \r\n\n"] {
            let password = try password(text)
            #expect(password.matches(Array("open sesame".utf8)))
            for wrong in ["", "open sesam", "open sesame\n", "Open sesame"] {
                #expect(!password.matches(Array(wrong.utf8)), "'\(wrong)'")
            }
        }
    }

    @Test func `a world-readable, empty or multi-line password file is rejected`() throws {
        #expect(throws: Complaint(text: "everybody can read password: chmod 600 password")) {
            try password("secret", permissions: 0o644)
        }
        _ = try password("secret", permissions: 0o640)
        #expect(throws: Complaint(text: "password has no password")) { try password(" \n") }
        #expect(throws: Complaint(text: "password must have one line with the password, and nothing else")) {
            try password("secret\nanother\n")
        }
    }

    /// Nodes accept such a certificate from a client. Browsers and Prometheus would reject it, and the service would
    /// log nothing.
    @Test func `a certificate for client authentication only is rejected for HTTPS pages`() async throws {
        let stage = try CertificateStage()
        try stage.write(
            try Certificate.Extensions {
                try ExtendedKeyUsage([.clientAuth])
                SubjectAlternativeNames([.uniformResourceIdentifier("flotilla:client/exporter")])
            })
        let credentials = try await stage.credentials()
        let error = await #expect(throws: SecurityFileError.self) { try await PageCertificates(credentials) }
        #expect(
            error?.description
                == "the certificate of client/exporter is not made for serverAuth, which HTTPS requires")
    }
}
