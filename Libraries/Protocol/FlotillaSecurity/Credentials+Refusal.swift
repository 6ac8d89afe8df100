import FlotillaWire
import NIOSSL
import X509

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

extension Credentials {
    /// Converts a TLS error on an outgoing connection into a readable failure.
    ///
    /// The server verifies this side's certificate only after this side has finished its handshake. A rejection
    /// therefore arrives as a TLS alert while this side waits for the first frame. swift-nio-ssl exposes the kind of
    /// alert only in the error's text.
    ///
    /// - Returns: `nil` if the error is not a recognised TLS or certificate error.
    package func refusal(by address: NodeAddress, _ error: any Error) -> TLSFailure? {
        guard error is NIOSSLError || error is BoringSSLError else { return nil }
        let text = "\(error)"
        if text.contains("WRONG_VERSION_NUMBER") {
            return TLSFailure(
                "\(address) does not speak TLS: set certs-dir there, or leave it out here")
        }
        if text.contains("EOF during") {
            return TLSFailure("\(address) has closed the connection before it was encrypted", isFinal: false)
        }
        let reasons = [
            ("ALERT_UNKNOWN_CA", "it does not know its authority"),
            // TLS sends the `certificate_expired` alert both if a certificate or CA has expired and if it is not valid
            // yet.
            (
                "ALERT_CERTIFICATE_EXPIRED",
                "it is valid here, but not there: its authority has expired in ca.crt there, or one of the two clocks is wrong"
            ),
            ("ALERT_DECRYPT_ERROR", "ca.crt there has a different authority of the same name"),
            ("ALERT_UNSUPPORTED_CERTIFICATE", "it, or its authority in ca.crt there, is not made for clientAuth"),
        ]
        let reason = reasons.first { text.contains($0.0) }?.1
        guard reason != nil || (text.contains("ALERT") && text.contains("CERTIFICATE")) else { return nil }
        return TLSFailure(
            complaint(at: .now)
                ?? "\(address) does not accept the certificate of \(name): \(reason ?? "its log says why")")
    }

    /// Converts a TLS error on an accepted connection into a readable failure.
    ///
    /// - Parameter shown: The peer's certificate, if the peer has presented one.
    /// - Returns: `nil` if the error is not a recognised TLS or certificate error.
    func failure(of error: any Error, shown: NIOSSLCertificate?) -> TLSFailure? {
        guard error is NIOSSLError || error is BoringSSLError else { return nil }
        let text = "\(error)"
        if let shown, text.contains("CERTIFICATE_VERIFY_FAILED") || text.contains("KEY_USAGE_BIT_INCORRECT") {
            return TLSFailure(reason(toRefuse: shown))
        }
        if text.contains("ALERT"), let complaint = complaint(at: .now) {
            return TLSFailure("it has refused this node: \(complaint)")
        }
        let reasons = [
            ("PEER_DID_NOT_RETURN_A_CERTIFICATE", "it shows no certificate"),
            ("UNSUPPORTED_PROTOCOL", "it does not speak TLS 1.3"),
            ("NO_SHARED_GROUP", "it agrees on keys neither with X25519 nor with P-256"),
            ("ALERT_UNKNOWN_CA", "it does not know the authority of \(name)"),
            ("ALERT_CERTIFICATE_EXPIRED", "for it the certificate of \(name) has expired, or is not valid yet"),
            ("ALERT", "it does not accept the certificate of \(name): its log says why"),
            ("EOF during", "it has left in the middle of the handshake"),
        ]
        return reasons.first { text.contains($0.0) }.map { TLSFailure($0.1) }
    }

    /// Explains why BoringSSL rejected a client certificate. BoringSSL does not expose the intermediate CAs that the
    /// peer sent, so the diagnosis uses this side's own intermediate CAs instead.
    private func reason(toRefuse shown: NIOSSLCertificate) -> String {
        let leaf: Certificate
        do { leaf = try Certificate(shown) } catch {
            return error.text("its certificate", authorities: authoritiesPath)
        }
        let subject = (try? leaf.certifiedName).map { "its certificate for \($0)" } ?? "its certificate"
        let now = Date()
        let path = trust.path(from: leaf, over: Array(chain.dropFirst()), at: now)
        let known = path ?? CertificatePath(leaf: leaf, authorities: [])
        let problem =
            known.lapse(at: now) ?? known.restriction(for: .dialling) ?? trust.duplicate(in: known)
            ?? known.unmetCondition
        if let problem { return problem.text(subject, authorities: authoritiesPath) }
        if path == nil, trust.authorities.contains(where: { $0.subject == leaf.issuer }) {
            return trust.missingAuthority(of: leaf, over: []).text(subject, authorities: authoritiesPath)
        }
        return
            "\(subject) is from \(leaf.issuer.title), and comes with no valid chain to an authority in \(authoritiesPath)"
            + ". An intermediate authority may be missing or may have expired"
    }
}
