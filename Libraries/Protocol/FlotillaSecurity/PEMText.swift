import SwiftASN1
import X509

extension Certificate {
    /// The certificate as the text of a PEM file, with a trailing newline.
    package var pem: String { get throws { try serializeAsPEM().pemString + "\n" } }
}

extension Certificate.PrivateKey {
    /// The private key as the text of a PEM file, with a trailing newline.
    package var pem: String { get throws { try serializeAsPEM().pemString + "\n" } }
}
