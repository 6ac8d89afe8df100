/// Whom a certificate names.
///
/// It stands there as a URI, and not as an address, so that whoever has the certificate may move: `flotilla:node/n1`,
/// `flotilla:client/app`.
@_documentation(visibility: internal)
public enum CertifiedName: Hashable, Sendable, CustomStringConvertible {
    case node(NodeName)
    case client(ClientName)

    /// What the URI begins with.
    public static let scheme = "flotilla:"

    /// Reads `node/n1` or `client/app`, with the name percent-encoded.
    public init(_ text: String) throws(NameError) {
        let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, let role = Role(rawValue: String(parts[0])) else {
            throw NameError(kind: "certified name", reason: "'\(text)' begins neither with node/ nor with client/")
        }
        guard let name = PercentCode.decode(parts[1]) else {
            throw NameError(kind: "certified name", reason: "'\(text)' is not percent-encoded")
        }
        switch role {
        case .node: self = .node(try NodeName(name))
        case .client: self = .client(try ClientName(name))
        }
    }

    /// Reads what a certificate has.
    ///
    /// - Returns: `nil` when the URI has another scheme.
    public init?(uri: String) throws(NameError) {
        guard uri.hasPrefix(Self.scheme) else { return nil }
        try self.init(String(uri.dropFirst(Self.scheme.count)))
    }

    /// How the name stands in a certificate.
    public var uri: String { Self.scheme + description }

    /// `node/n1` or `client/app`, with the name percent-encoded.
    public var description: String { "\(role.rawValue)/\(PercentCode.encode(name))" }

    /// The name without the role.
    public var name: String {
        switch self {
        case .node(let name): name.description
        case .client(let name): name.description
        }
    }

    /// What a certificate may name.
    public enum Role: String, CaseIterable, Sendable {
        case node
        case client
    }

    /// Whether it is a node or a client.
    public var role: Role {
        switch self {
        case .node: .node
        case .client: .client
        }
    }
}
