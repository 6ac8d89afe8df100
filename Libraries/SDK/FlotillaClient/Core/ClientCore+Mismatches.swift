import FlotillaWire

/// Rejects operations if the located cluster has a different state machine or cluster ID than their handle expects. A
/// different state machine could misinterpret the operations, and a later cluster with the same name has a different
/// history.
extension ClientCore {
    /// Returns an error if the cluster's ID or state machine differs from what the route expects, and `nil` otherwise.
    private func mismatch(_ route: Int, _ cluster: ClusterRoute) -> FlotillaError? {
        guard let expected = expectations[route], let located = cluster.located else { return nil }
        if let identity = expected.identity, identity != located.cluster {
            return FlotillaError(.deleted, "cluster \(cluster.name) was replaced by another one of its name")
        }
        guard let machine = expected.machine, machine != located.machine else { return nil }
        return FlotillaError(
            .invalidArgument,
            "cluster \(cluster.name) has the state machine '\(located.machine)', but the handle is for '\(machine)'")
    }

    /// Fails newly submitted operations that expect a different cluster ID or state machine, if their cluster is
    /// already located and the location is known to be current.
    func rejectMismatches(_ frames: [SubmittedFrame]) {
        guard !expectations.isEmpty else { return }
        var isAnyRejected = false
        for frame in frames {
            let (cluster, _) = route(frame.route)
            guard let error = mismatch(frame.route, cluster) else { continue }
            // Without a session, nothing would reveal that a cluster with the right state machine now has the name.
            guard error.code == .deleted || cluster.session.current != nil || cluster.session.isOpening else {
                forget(cluster: cluster.name)
                continue
            }
            rejectMismatches(of: cluster)
            isAnyRejected = true
        }
        if isAnyRejected { endTurn() }
    }

    /// Fails the cluster's queued operations that expect a different cluster ID or state machine.
    func rejectMismatches(of cluster: ClusterRoute) {
        guard !expectations.isEmpty else { return }
        for number in queued(of: cluster) { rejectIfMismatched(number, cluster) }
    }

    func rejectIfMismatched(_ number: Int, _ cluster: ClusterRoute) {
        guard let error = mismatch(table[number].route, cluster) else { return }
        finish(number, abandonedBecause: error, what: error.message)
    }
}
