import FlotillaWire
import NIOCore

/// Upgrades of fleets in which an operator approves new versions of state machines (`machine-upgrade: manual`).
extension FlotillaClient {
    /// Returns the state machine versions that the nodes support, the approved versions, and the clusters that still
    /// run older versions.
    ///
    /// - Throws: `FlotillaError` if no node responds.
    public func upgradeStatus(timeout: Duration? = nil) async throws -> UpgradeStatus {
        try await upgradeStatus(deadline(timeout))
    }

    /// Finishes a rolling upgrade by approving the new state machine versions and format level.
    ///
    /// The call approves, on every node, the highest format level and the highest versions that all nodes support. The
    /// clusters then upgrade to these versions.
    ///
    /// - Important: After this call, you cannot roll a node back to an earlier release.
    ///
    /// - Parameters:
    ///   - force: Whether to skip nodes that do not respond or that run older code. A cluster with a member on a
    ///     skipped node upgrades only when that node runs the newer code. Skipped nodes learn of the approval from the
    ///     other nodes.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Returns: The approved versions, and a description of each skipped node that includes the reason.
    /// - Throws: `FlotillaError` with the code `refused` if `force` is `false` and a node does not respond or runs
    ///   older code. The message lists those nodes.
    @discardableResult
    public func finishUpgrade(
        force: Bool = false, timeout: Duration? = nil
    ) async throws -> (approved: [Approval], leftOut: [String]) {
        let deadline = deadline(timeout)
        let status = try await upgradeStatus(deadline)
        let leftOut = status.outdated.map(\.description) + status.silent.map(\.description)
        guard force || leftOut.isEmpty else {
            throw FlotillaError(.refused, "the upgrade is not finished: \(leftOut.joined(separator: "; "))")
        }
        let ready = status.nodes.filter { node in !status.outdated.contains { $0.name == node.name } }
        let approved = UpgradeStatus(nodes: ready).machines.map { Approval(machine: $0.name, version: $0.highest) }
        for node in ready {
            let response = try await send(.approveVersions(approved), to: node.address, of: node.name, deadline)
            guard case .done = response else { throw response.unexpected }
            // Send each node the format level of its own release, because a node rejects unknown levels.
            let level = node.versions.release.formatLevel
            _ = try await ask(.approveFormatLevel(level), at: node.address, of: node.name, deadline)
        }
        return (approved, leftOut)
    }

    private func upgradeStatus(_ deadline: NIODeadline) async throws -> UpgradeStatus {
        let (connected, missing) = try await wholeFleet(deadline)
        let answers = await askEach(connected) { address in
            (
                versions: try await self.versions(at: address, deadline),
                clusters: try await self.clusters(at: address, deadline)
            )
        }
        var nodes: [UpgradeStatus.Node] = []
        var clusters: [ClusterID: ClusterPage.Cluster] = [:]
        for answer in answers {
            guard let (versions, hosted) = answer.value else { continue }
            nodes.append(UpgradeStatus.Node(name: answer.node.name, address: answer.address, versions: versions))
            // Keep the highest version that any member reports, because other members may be lagging or halted.
            for cluster in hosted where clusters[cluster.id].map({ $0.isBehind(cluster) }) ?? true {
                clusters[cluster.id] = cluster
            }
        }
        if nodes.isEmpty, let first = answers.first { _ = try first.result.get() }
        return UpgradeStatus(
            nodes: nodes, clusters: Array(clusters.values), silent: missing + answers.compactMap(\.silence))
    }

    /// Returns the versions that a node supports.
    private func versions(at address: NodeAddress, _ deadline: NIODeadline) async throws -> NodeVersions {
        let response = try await send(.listVersions, to: address, deadline)
        guard case .versions(let versions) = response else { throw response.unexpected }
        return versions
    }
}

extension ClusterPage.Cluster {
    /// Returns whether `other` reports a higher version of the cluster's state machine.
    fileprivate func isBehind(_ other: ClusterPage.Cluster) -> Bool {
        guard let theirs = other.version else { return false }
        return version.map { $0 < theirs } ?? true
    }
}
