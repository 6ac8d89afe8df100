import FlotillaWire

/// A node that was unreachable, or that failed to respond to a request.
public struct SilentNode: Equatable, Sendable, CustomStringConvertible {
    /// The node's name, or `nil` if the client does not know the name.
    public var name: NodeName?
    /// The address at which the client tried to reach the node.
    public var address: NodeAddress
    /// A human-readable description of the failure.
    public var reason: String
    /// Whether the address is one of the client's endpoints.
    var isEndpoint = false

    /// The reason, with the name or address of the node.
    public var description: String {
        let title = name.map { "node \($0) (\(address))" } ?? "\(address)"
        return reason.contains("\(address)") ? reason : "\(title): \(reason)"
    }
}
