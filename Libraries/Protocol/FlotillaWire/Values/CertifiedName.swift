/// The node or client that a certificate identifies.
///
/// The certificate contains the name as a URI, such as `flotilla:node/n1` or `flotilla:client/app`. The URI has no
/// network address, so the certificate remains valid when its owner moves to another host.
package enum CertifiedName: Hashable, Sendable, CustomStringConvertible {
    case node(NodeName)
    case client(ClientName)

    /// The scheme of the URI, including the colon.
    package static let scheme = "flotilla:"

    /// Parses a string such as `node/n1` or `client/app`, in which the name is percent-encoded.
    package init(_ text: String) throws(NameError) {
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

    /// Parses a URI from a certificate, or returns `nil` if the URI has a different scheme.
    package init?(uri: String) throws(NameError) {
        guard uri.hasPrefix(Self.scheme) else { return nil }
        try self.init(String(uri.dropFirst(Self.scheme.count)))
    }

    /// The URI that represents this name in a certificate.
    package var uri: String { Self.scheme + description }

    /// `node/n1` or `client/app`, with the name percent-encoded.
    package var description: String { "\(role.rawValue)/\(PercentCode.encode(name))" }

    /// The name without the role.
    package var name: String {
        switch self {
        case .node(let name): name.description
        case .client(let name): name.description
        }
    }

    /// The kind of owner that a certificate identifies.
    package enum Role: String, CaseIterable, Sendable {
        case node
        case client
    }

    /// Whether the name belongs to a node or to a client.
    package var role: Role {
        switch self {
        case .node: .node
        case .client: .client
        }
    }
}
