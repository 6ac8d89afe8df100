import FlotillaSecurity
import FlotillaWire
import Foundation
import TestSupport
import Testing

/// Tests loading certificate and key files with the formatting variations and mistakes that editors and other tools
/// produce.
@Suite(.realTime) struct EncodingTests {
    /// Applies `change` to one file of a valid `certs-dir`, and returns the error message from loading the directory,
    /// or "nothing".
    private func complaint(
        _ file: String, _ change: (_ text: String, _ stage: CertificateStage) throws -> String
    ) async throws -> String {
        let stage = try CertificateStage()
        try stage.write("node/n1")
        try stage.put(change(stage.content(file), stage), file)
        try stage.allow(0o600, file)
        do {
            _ = try await stage.credentials()
            return "nothing"
        } catch { return "\(error)".replacing(stage.path, with: "certs") }
    }

    @Test func `CRLF line endings, byte order marks, comments and trailing spaces are accepted`() async throws {
        for file in ["ca.crt", "tls.crt", "tls.key"] {
            #expect(try await complaint(file) { text, _ in text.replacing("\n", with: "\r\n") } == "nothing")
            #expect(try await complaint(file) { text, _ in "\u{feff}# mine\n\n" + text + " \n" } == "nothing")
            #expect(try await complaint(file) { text, _ in text.replacing("\n", with: " \n") } == "nothing")
        }
    }

    @Test func `concatenated files keep all certificates, and unused blocks produce warnings`() async throws {
        let stage = try CertificateStage()
        try stage.write("node/n1")
        let (own, other) = (try stage.content("ca.crt"), try CertificateAuthority(days: 1).certificate.pem)
        try stage.put("\u{feff}" + other + "\u{feff}" + own, "ca.crt")
        let joined = try await stage.credentials()
        #expect(joined.trust.authorities.count == 2 && joined.notes.isEmpty)
        let revocations = "-----BEGIN X509 CRL-----\nAAAA\n-----END X509 CRL-----\n"
        try stage.put(revocations + " -----BEGIN CERTIFICATE-----\n AAAA\n -----END CERTIFICATE-----\n" + own, "ca.crt")
        #expect(
            try await stage.credentials().notes.map { $0.replacing(stage.path, with: "certs") } == [
                "certs/ca.crt: the X509 CRL in line 1 is not used",
                "certs/ca.crt: what ends in line 6 is not used, as no line begins with its -----BEGIN",
            ])
    }

    @Test func `Base64 lines in a PEM file can have any length`() async throws {
        let result = try await complaint("tls.crt") { text, _ in
            let lines = text.split(separator: "\n")
            return "\(lines[0])\n\(lines[1..<lines.count - 1].joined())\n\(lines[lines.count - 1])\n"
        }
        #expect(result == "nothing")
    }

    @Test func `a file without a certificate or key is rejected with a specific message`() async throws {
        for text in ["", "hello\n"] {
            #expect(try await complaint("tls.crt") { _, _ in text } == "certs/tls.crt has no certificate in PEM")
            #expect(try await complaint("tls.key") { _, _ in text } == "certs/tls.key has no private key in PEM")
        }
        let swapped = try await complaint("tls.key") { _, stage in try stage.content("tls.crt") }
        #expect(swapped == "certs/tls.key has no private key in PEM")
    }

    @Test func `a private key in a certificate file is rejected`() async throws {
        for file in ["ca.crt", "tls.crt"] {
            let result = try await complaint(file) { text, stage in try text + stage.content("tls.key") }
            #expect(result == "certs/\(file) must not contain a private key")
        }
    }

    @Test func `a certificate that is not a CA is rejected in the CA file`() async throws {
        let result = try await complaint("ca.crt") { text, stage in try text + stage.content("tls.crt") }
        #expect(result.hasPrefix("certs/ca.crt has a certificate that is not a CA certificate: "), "\(result)")
    }

    @Test func `the error for a corrupted PEM file names the line`() async throws {
        let cut = try await complaint("tls.crt") { text, _ in "\n" + text.prefix(text.count / 2) }
        #expect(cut == "certs/tls.crt: the block that begins in line 2 has no END line")
        let broken = try await complaint("tls.crt") { text, _ in text.replacing("M", with: "*") }
        #expect(broken == "certs/tls.crt: the block that begins in line 1 is not valid PEM")
        let other = try await complaint("tls.crt") { _, _ in
            "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
        }
        #expect(other.hasPrefix("certs/tls.crt: the certificate in line 1 can't be read: "), "\(other)")
    }

    @Test func `an encrypted key is reported in both the legacy and the PKCS8 format`() async throws {
        let new = "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n"
        let old = """
            -----BEGIN EC PRIVATE KEY-----
            Proc-Type: 4,ENCRYPTED
            DEK-Info: AES-256-CBC,0123456789ABCDEF0123456789ABCDEF

            AAAA
            -----END EC PRIVATE KEY-----
            """
        for text in [new, old] {
            let result = try await complaint("tls.key") { _, _ in text }
            #expect(result == "certs/tls.key is encrypted, which is not supported: use a key without a password")
        }
    }

    @Test func `DER files, binary files, oversized files and directories get specific errors`() async throws {
        let stage = try CertificateStage()
        try stage.write("node/n1")
        func complaint(_ bytes: [UInt8]) async throws -> String {
            try Data(bytes).write(to: URL(fileURLWithPath: "\(stage.path)/tls.crt"))
            do { _ = try await stage.credentials() } catch { return "\(error)".replacing(stage.path, with: "certs") }
            return "nothing"
        }
        let key = try #require(Data(base64Encoded: "MIIBAAAA"))
        #expect(try await complaint(Array(key)) == "certs/tls.crt is in DER, and must be in PEM: 'openssl' converts it")
        #expect(try await complaint([0xff, 0xfe, 0x2d, 0]) == "certs/tls.crt is not UTF-8 text")
        let large = [UInt8](repeating: 10, count: Limits.securityFileBytes + 1)
        #expect(try await complaint(large).hasPrefix("certs/tls.crt is larger than the limit of 1048576 bytes"))
        try FileManager.default.removeItem(atPath: "\(stage.path)/tls.crt")
        try FileManager.default.createDirectory(atPath: "\(stage.path)/tls.crt", withIntermediateDirectories: false)
        await #expect { _ = try await stage.credentials() } throws: { "\($0)".hasSuffix("tls.crt is not a file") }
    }
}
