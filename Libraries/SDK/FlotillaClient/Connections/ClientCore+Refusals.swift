import FlotillaWire

/// Nodes refuse the connections of a client that has no right at all.
extension ClientCore {
    /// The error for all calls, if each node that can be reached refuses the client.
    var refusalByAllNodes: FlotillaError? {
        // Without a certificate it has no rights to lose. Nodes that want one are `unreachable` for it.
        guard security != nil else { return nil }
        // A node may have another access file than the others, at least for a moment.
        guard links.contains(where: { $0.isRefused && $0.lastError?.code == .forbidden }), hasTriedAllEndpoints,
            links.allSatisfy({ $0.connection == nil && ($0.attempt == nil || $0.failedAt != nil) })
        else { return nil }
        return FlotillaError(
            .forbidden, "no node admits this client: \(silentNodes.map(\.description).joined(separator: "; "))")
    }

    /// Also ends what has no deadline, such as the messages of sessions. It would otherwise wait without a word.
    func failAllIfRefused() {
        guard let refusal = refusalByAllNodes else { return }
        for cluster in clusters { fail(cluster, refusal) }
    }
}
