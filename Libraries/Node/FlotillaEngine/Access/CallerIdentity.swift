import FlotillaWire

/// The identity of the remote end of a connection, as established by its TLS certificate.
package enum Speaker: Equatable, Sendable, CustomStringConvertible {
    /// The identity is unknown, because the connection is not encrypted.
    case anybody
    /// The remote end has presented a certificate that this node trusts.
    case certified(CertifiedName)

    package var description: String {
        switch self {
        case .anybody: "somebody"
        case .certified(let name): name.description
        }
    }
}

/// The identity and address of the sender of a request, as shown in the node's log output.
package struct Caller: Equatable, Sendable, CustomStringConvertible {
    /// The sender's identity, as established by its certificate.
    package let speaker: Speaker
    /// The remote address of the connection, or `nil` if the address is unknown.
    package let address: NodeAddress?

    package var description: String { address.map { "\(speaker) at \($0)" } ?? speaker.description }
}
