/// The kinds of connection that a node accepts: unencrypted, TLS or both.
public enum TLSMode: String, CaseIterable, Sendable {
    /// The node accepts only unencrypted connections.
    case off
    /// The node accepts both TLS and unencrypted connections.
    ///
    /// Use this mode only while you enable or disable TLS in a running fleet, because any client that can reach the
    /// port has full access.
    case accept
    /// The node accepts only TLS connections from clients and nodes that have a trusted certificate.
    case require
}

extension NodeConfiguration {
    /// The certificate directory for clients in the node's process, or `nil` if the node does not use TLS.
    package var certsDirectoryInUse: String? { tls == .off ? nil : certsDirectory }
    /// Whether clients in the node's process may connect without TLS to nodes that have no certificates yet, as the
    /// node does.
    package var takesPlainNodes: Bool { tls == .accept }
}
