import SwiftASN1
import X509

extension Certificate {
    /// Parses a DER-encoded certificate.
    ///
    /// - Throws: `CertificateProblem` if the certificate cannot be parsed. The message names any unsupported signature
    ///   algorithm or key type.
    init(reading bytes: [UInt8]) throws(CertificateProblem) {
        do { try self.init(derEncoded: bytes) } catch {
            throw .unfit(Self.unsupportedPart(of: bytes, error) ?? "can't be read: \(error)")
        }
    }

    /// The description of the supported key types, for error messages.
    static let keyKinds = "a P-256 or P-384 key, or an RSA key of at least 2048 bits"

    /// Describes the unsupported signature algorithm or key of a certificate that failed to parse. The X.509 library's
    /// errors show raw bytes instead of algorithm names. Returns `nil` if no such cause is found, and the caller then
    /// shows the library's error.
    private static func unsupportedPart(of bytes: [UInt8], _ error: any Error) -> String? {
        guard let parts = (try? DER.parse(bytes))?.parts, parts.count == 3 else { return nil }
        let code = (error as? CertificateError)?.code
        if code == .unsupportedSignatureAlgorithm, let kind = parts[1].algorithm {
            return "is signed with \(kind), which is not supported: use ECDSA or RSA (PKCS #1 v1.5) with SHA-256"
        }
        // The five sequences in a `TBSCertificate` are the signature algorithm, issuer, validity, subject and public
        // key.
        let sequences = parts[0].parts.filter { $0.identifier == .sequence }
        guard sequences.count == 5, case let key = sequences[4].parts, key.count == 2 else { return nil }
        if code == .unsupportedPublicKeyAlgorithm, let kind = key[0].algorithm {
            return "has a key for \(kind), which is not supported: use \(keyKinds)"
        }
        guard let bits = key[1].rsaBits, bits < 2_048 else { return nil }
        return "has an RSA key of \(bits) bits, which is too short: use \(keyKinds)"
    }
}

extension ASN1Node {
    fileprivate var parts: [ASN1Node] {
        if case .constructed(let nodes) = content { Array(nodes) } else { [] }
    }

    /// The readable name of the algorithm in this `AlgorithmIdentifier`. For an elliptic-curve key, the name is that of
    /// the curve in the parameter.
    fileprivate var algorithm: String? {
        guard let oid = parts.compactMap({ try? ASN1ObjectIdentifier(derEncoded: $0) }).last else { return nil }
        let names: [ASN1ObjectIdentifier: String] = [
            [1, 2, 840, 113_549, 1, 1, 10]: "RSA-PSS", [1, 2, 840, 113_549, 1, 1, 4]: "RSA and MD5",
            [1, 2, 840, 113_549, 1, 1, 14]: "RSA and SHA-224", [1, 2, 840, 10_045, 4, 1]: "ECDSA and SHA-1",
            [1, 2, 840, 10_045, 4, 3, 1]: "ECDSA and SHA-224", [1, 2, 840, 10_040, 4, 1]: "DSA",
            [1, 3, 101, 113]: "Ed448", [1, 3, 132, 0, 10]: "secp256k1", [1, 3, 132, 0, 33]: "P-224",
        ]
        return names[oid] ?? "the algorithm \(oid)"
    }

    /// The modulus size in bits of the RSA public key in this bit string, or `nil` if the node is not an RSA key.
    fileprivate var rsaBits: Int? {
        guard let string = try? ASN1BitString(derEncoded: self),
            let modulus = (try? DER.parse(string.bytes))?.parts.first,
            case .primitive(let bytes) = modulus.content
        else { return nil }
        let digits = bytes.drop { $0 == 0 }
        return digits.first.map { 8 * digits.count - $0.leadingZeroBitCount }
    }
}
