import FlotillaWire

/// Who is at the other end of a connection, as far as the connection itself shows.
public enum Speaker: Equatable, Sendable, CustomStringConvertible {
    /// Nothing shows it: the connection is not encrypted.
    case anybody
    /// The owner of a certificate that counts here.
    case certified(CertifiedName)

    public var description: String {
        switch self {
        case .anybody: "somebody"
        case .certified(let name): name.description
        }
    }
}

/// Who has asked for something, and from where, for the log of the process.
public struct Caller: Equatable, Sendable, CustomStringConvertible {
    /// Who it is.
    public let speaker: Speaker
    /// The other end of the connection; `nil` if that is not known.
    public let address: NodeAddress?

    public var description: String { address.map { "\(speaker) at \($0)" } ?? speaker.description }
}
