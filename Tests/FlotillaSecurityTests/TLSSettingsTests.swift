import FlotillaWire
import Foundation
import NIOSSL
import TestSupport
import Testing

@testable import FlotillaSecurity

@Suite(.timeLimit(.minutes(1)), .realTime) struct TLSSettingsTests {
    /// Issues a certificate for `name`, and returns TLS settings that use the certificate.
    private func settings(
        _ name: String, _ stage: CertificateStage, days: Int = 1, start: TimeInterval = 0,
        signer: CertificateAuthority? = nil
    ) async throws -> TLSSettings {
        try stage.write(name, days: days, start: start)
        let credentials = try await stage.credentials()
        return try TLSSettings(credentials)
    }

    @Test func `both sides of a TLS connection learn the other's certificate name`() async throws {
        let stage = try CertificateStage()
        let listener = try await TLSListener(settings("node/n1", stage))
        let dialled = try await Dialled(settings("client/my%20app", stage), to: listener.address)
        #expect(try dialled.name == CertifiedName("node/n1") && dialled.error == nil)
        let accepted = try #require(await listener.seen.first { _ in true })
        #expect(try accepted.get() == CertifiedName("client/my%20app"))
        try await listener.close()
    }

    @Test func `a client explains why it rejects a node's certificate`() async throws {
        let (stage, other) = (try CertificateStage(), try CertificateStage())
        let client = try await settings("client/app", stage)
        let stranger = try await TLSListener(settings("node/n1", other))
        let first = try await Dialled(client, to: stranger.address)
        #expect(
            first.refusedHere == "the certificate of \(stranger.address) is from an authority that is not in "
                + "\(stage.path)/ca.crt: \(other.authority.certificate.title)")
        #expect(first.name == nil && first.error != nil)
        try await stranger.close()

        let old = try await settings("node/n1", stage, start: -3 * 86_400)
        let late = try await TLSListener(old)
        let second = try await Dialled(client, to: late.address)
        #expect(second.refusedHere == "the certificate of node/n1 expired on \(old.credentials.expiry.day)")
        try await late.close()
    }

    @Test func `a client explains a node's rejection, which arrives after the client's handshake`() async throws {
        let (stage, other) = (try CertificateStage(), try CertificateStage())
        let listener = try await TLSListener(settings("node/n1", stage))

        let foreign = try other.authority.issue(CertifiedName("client/app"), hosts: [], days: 1)
        try foreign.write(
            to: other.path, authorities: stage.authority.certificate.pem + other.authority.certificate.pem)
        let stranger = try TLSSettings(try await other.credentials())
        let first = try await Dialled(stranger, to: listener.address)
        #expect(try first.name == CertifiedName("node/n1"))
        let refusal = try stranger.credentials.refusal(by: listener.address, #require(first.error))?.description
        #expect(
            refusal
                == "\(listener.address) does not accept the certificate of client/app: it does not know its authority")

        let old = try await settings("client/app", stage, start: -3 * 86_400)
        let second = try await Dialled(old, to: listener.address)
        #expect(
            try old.credentials.refusal(by: listener.address, #require(second.error))?.description
                == "the certificate of client/app expired on \(old.credentials.expiry.day): make a new one with "
                + "'flotilla certs create'")
        try await listener.close()
    }

    @Test func `a client reports that a node does not use TLS`() async throws {
        let client = try await settings("client/app", try CertificateStage())
        let listener = try await TLSListener(nil)
        let dialled = try await Dialled(client, to: listener.address)
        #expect(
            try client.credentials.refusal(by: listener.address, #require(dialled.error))?.description
                == "\(listener.address) does not speak TLS: set certs-dir there, or leave it out here")
        try await listener.close()
    }

    @Test func `an error unrelated to TLS is not reported as a certificate failure`() async throws {
        let stage = try CertificateStage()
        try stage.write("client/app")
        let credentials = try await stage.credentials()
        #expect(credentials.refusal(by: NodeAddress(host: "h", port: 1), CancellationError()) == nil)
    }

    @Test func `a connection that closes during the handshake gets a readable error`() async throws {
        let stage = try CertificateStage()
        try stage.write("client/app")
        let credentials = try await stage.credentials()
        let error = NIOSSLError.handshakeFailed(.sslError([.eofDuringHandshake]))
        let failure = credentials.refusal(by: NodeAddress(host: "h", port: 1), error)
        #expect(failure?.description == "h:1 has closed the connection before it was encrypted")
        #expect(failure?.isFinal == false)
        #expect(credentials.failure(of: error, shown: nil)?.description == "it has left in the middle of the handshake")
    }
}
