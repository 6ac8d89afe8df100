import FlotillaSecurity
import FlotillaWire
import Foundation
import NIOSSL
import TestSupport
import Testing

/// Tests with keys, certificates and TLS sessions that only the `openssl` program can produce.
@Suite(.requires("openssl"), .timeLimit(.minutes(1)), .realTime, .serialized) struct OpenSSLTests {
    @Test(
        arguments: [
            ("rsa:1024", "has an RSA key of 1024 bits, which is too short: use a P-256"),
            ("rsa:2048 -sigopt rsa_padding_mode:pss", "is signed with RSA-PSS, which is not supported: use ECDSA"),
            ("ec -pkeyopt ec_paramgen_curve:secp256k1", "has a key for secp256k1, which is not supported: use a P-256"),
        ])
    func `the error names an unsupported key type or signature`(key: String, cause: String) async throws {
        let stage = try CertificateStage()
        try stage.write("node/n1")
        try stage.openssl("req -x509 -nodes -subj /CN=Root -keyout other.key -out ca.crt -newkey \(key)")
        let refusal = await stage.refusal()
        #expect(refusal.hasPrefix("certs/ca.crt: the certificate in line 1 \(cause)"), "\(refusal)")
    }

    @Test func `a SEC1 key without its public part is accepted`() async throws {
        let stage = try CertificateStage()
        try stage.write("node/n1")
        try stage.openssl("ec -in tls.key -no_public -out bare.key")
        try stage.put(stage.content("bare.key"), "tls.key")
        _ = try TLSSettings(try await stage.credentials())
    }

    /// TLS does not verify the certificate again when a session is resumed, for up to a week, so the certificate may
    /// have expired.
    @Test func `a resumed TLS session still provides the certificate for an expiry check`() async throws {
        let stage = try CertificateStage()
        try stage.write("node/n1")
        let listener = try await TLSListener(try TLSSettings(try await stage.credentials()))
        var seen = listener.seen.makeAsyncIterator()
        try stage.write("client/app")
        #expect(try openssl(stage, listener.address, "-sess_out").contains("New, TLSv1.3"))
        #expect(try await seen.next()?.get() == CertifiedName("client/app"))
        #expect(try openssl(stage, listener.address, "-sess_in").contains("Reused, TLSv1.3"))
        #expect(try await seen.next()?.get() == CertifiedName("client/app"))
        try await listener.close()

        let certificate = try #require(try NIOSSLCertificate.fromPEMBytes(Array(stage.content("tls.crt").utf8)).first)
        let expiry = try await stage.credentials().expiry
        #expect(throws: CertificateProblem.expired(expiry)) {
            try certificate.certifiedName(at: expiry.addingTimeInterval(1))
        }
    }

    /// Runs `openssl s_client` until the server closes the connection, and returns its output. `session` is the option
    /// that saves or resumes the TLS session.
    private func openssl(_ stage: CertificateStage, _ address: NodeAddress, _ session: String) throws -> String {
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
        process.arguments =
            ["openssl", "s_client", "-connect", "\(address)", "-ign_eof"]
            + ["-CAfile", "\(stage.path)/ca.crt", "-cert", "\(stage.path)/tls.crt", "-key", "\(stage.path)/tls.key"]
            + [session, "\(stage.path)/session"]
        let output = Pipe()
        process.standardOutput = output
        process.standardError = FileHandle.nullDevice
        process.standardInput = FileHandle.nullDevice
        try process.run()
        let text = String(decoding: output.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
        process.waitUntilExit()
        return text
    }
}

extension CertificateStage {
    /// Runs `openssl` in the certificate directory, and requires it to succeed.
    fileprivate func openssl(_ arguments: String) throws {
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
        process.currentDirectoryURL = URL(fileURLWithPath: path)
        process.arguments = ["openssl"] + arguments.split(separator: " ").map(String.init)
        process.standardError = FileHandle.nullDevice
        try process.run()
        process.waitUntilExit()
        try #require(process.terminationStatus == 0, "openssl \(arguments)")
    }
}
