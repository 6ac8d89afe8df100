import FlotillaWire

/// Rejects operations that are not meant for the cluster that was found. Another state machine might decode them as
/// something else, and a later cluster of the same name has another history.
extension ClientCore {
    /// Why the operations of a route must not go to the cluster; `nil` if they may.
    private func mismatch(_ route: Int, _ cluster: ClusterRoute) -> FlotillaError? {
        guard let expected = expectations[route], let located = cluster.located else { return nil }
        if let identity = expected.identity, identity != located.cluster {
            return FlotillaError(.deleted, "cluster \(cluster.name) was replaced by another one of its name")
        }
        guard let machine = expected.machine, machine != located.machine else { return nil }
        return FlotillaError(
            .invalidArgument,
            "cluster \(cluster.name) has the state machine '\(located.machine)', and this is for '\(machine)'")
    }

    /// Fails such operations among the new ones, if their clusters are known already.
    func rejectMismatches(_ frames: [SubmittedFrame]) {
        guard !expectations.isEmpty else { return }
        var isAnyRejected = false
        for frame in frames {
            let (cluster, _) = route(frame.route)
            guard mismatch(frame.route, cluster) != nil else { continue }
            rejectMismatches(of: cluster)
            isAnyRejected = true
        }
        if isAnyRejected { endTurn() }
    }

    /// Fails such operations among the queued ones of a cluster.
    func rejectMismatches(of cluster: ClusterRoute) {
        guard !expectations.isEmpty else { return }
        for number in queued(of: cluster) { rejectIfMismatched(number, cluster) }
    }

    func rejectIfMismatched(_ number: Int, _ cluster: ClusterRoute) {
        guard let error = mismatch(table[number].route, cluster) else { return }
        finish(number, abandonedBecause: error, what: error.message)
    }
}
