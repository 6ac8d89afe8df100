extension CertifiedName {
    /// Returns why the certificate's owner may not claim `role` in a handshake, or `nil` if the role is allowed.
    ///
    /// A node may also connect as a client, because a node already has all permissions.
    package func refusal(of role: Hello.Role) -> String? {
        switch role {
        case .client: return nil
        case .peer(let node, _, _), .server(let node):
            if case .node(node.name) = self { return nil }
            return "node \(node.name) shows the certificate of \(self)"
        }
    }
}
