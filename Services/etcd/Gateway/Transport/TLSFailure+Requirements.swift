import FlotillaSecurity

extension TLSFailure {
    /// Explanations for BoringSSL's handshake error codes. BoringSSL checks these requirements before the gateway sees
    /// a certificate, and reports only the code.
    private static let requirements: KeyValuePairs = [
        "KEY_USAGE_BIT_INCORRECT":
            "the keyUsage of the client's certificate lacks digitalSignature; reissue the certificate with that usage",
        "NO_SHARED_GROUP": "the client offers no supported curve; enable X25519 or P-256 in the client",
        "WRONG_CURVE": "the client does not offer the curve of the gateway's key; enable that curve in the client",
        "NO_SHARED_CIPHER":
            "the client offers no supported cipher suite; enable ECDHE on X25519 or P-256, with AES-GCM or ChaCha20",
        "NO_COMMON_SIGNATURE_ALGORITHMS": "the client accepts no signature algorithm that fits the gateway's key",
    ]

    /// Names the requirement that a client's handshake did not meet. Returns `nil` for other errors.
    init?(unmetRequirementIn error: any Error) {
        let text = "\(error)"
        guard let requirement = Self.requirements.first(where: { text.contains($0.key) }) else { return nil }
        self.init("\(requirement.value) (\(requirement.key))")
    }
}
