import FlotillaWire

/// Handles nodes that refuse the client's connections because its certificate has no permissions.
extension ClientCore {
    /// The `forbidden` error with which all calls fail if every reachable node refuses the client's connection, or
    /// `nil` otherwise.
    var refusalByAllNodes: FlotillaError? {
        // A client without a certificate has no permissions to lose. Nodes that require a certificate are reported as
        // `unreachable` instead.
        guard security != nil else { return nil }
        // Require that no node accepts the client, because the nodes' access files can differ, at least briefly.
        guard links.contains(where: { $0.isRefused && $0.lastError?.code == .forbidden }), hasTriedAllEndpoints,
            links.allSatisfy({ $0.connection == nil && ($0.attempt == nil || $0.failedAt != nil) })
        else { return nil }
        return FlotillaError(
            .forbidden, "no node admits this client: \(silentNodes.map(\.description).joined(separator: "; "))")
    }

    /// Fails the operations of all clusters if every node refuses the client. This includes operations without a
    /// deadline, such as session message streams, which would otherwise wait indefinitely without an error.
    func failAllIfRefused() {
        guard let refusal = refusalByAllNodes else { return }
        for cluster in clusters { fail(cluster, refusal) }
    }
}
