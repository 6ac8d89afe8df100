import FlotillaWire
import NIOCore

/// Upgrades of fleets in which an operator approves new versions of state machines (`machine-upgrade: manual`).
extension FlotillaClient {
    /// Returns which versions the nodes can run, which are approved, and which clusters run older ones.
    ///
    /// - Throws: `FlotillaError` if no node has answered.
    public func upgradeStatus(timeout: Duration? = nil) async throws -> UpgradeStatus {
        try await upgradeStatus(deadline(timeout))
    }

    /// Approves, on all nodes, the versions that all of them can run, and the highest format level. Clusters then upgrade
    /// to these, and no node can go back to an earlier release.
    ///
    /// - Parameter isForced: whether to leave out nodes that don't answer or run older code. Clusters with a member
    ///   there upgrade only once these nodes run newer code. They learn from the other nodes what is approved.
    /// - Returns: the approved versions, and the nodes that were left out, with the reasons.
    /// - Throws: `FlotillaError` with `refused` and the list of such nodes, unless forced.
    @discardableResult
    public func finishUpgrade(
        isForced: Bool = false, timeout: Duration? = nil
    ) async throws -> (approved: [Approval], leftOut: [String]) {
        let deadline = deadline(timeout)
        let status = try await upgradeStatus(deadline)
        let leftOut = status.outdated.map(\.description) + status.silent.map(\.description)
        guard isForced || leftOut.isEmpty else {
            throw FlotillaError(.refused, "the upgrade is not finished: \(leftOut.joined(separator: "; "))")
        }
        let ready = status.nodes.filter { node in !status.outdated.contains { $0.name == node.name } }
        let approved = UpgradeStatus(nodes: ready).machines.map { Approval(machine: $0.name, version: $0.highest) }
        for node in ready {
            let response = try await send(.approveVersions(approved), to: node.address, of: node.name, deadline)
            guard case .done = response else { throw response.unexpected }
            // A node refuses a level that it does not know.
            let level = node.versions?.release.formatLevel ?? .original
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
            // Keeps the highest version that a member runs: others may lag behind, or have halted.
            for cluster in hosted where clusters[cluster.id].map({ $0.isBehind(cluster) }) ?? true {
                clusters[cluster.id] = cluster
            }
        }
        if nodes.isEmpty, let first = answers.first { _ = try first.result.get() }
        return UpgradeStatus(
            nodes: nodes, clusters: Array(clusters.values), silent: missing + answers.compactMap(\.silence))
    }

    /// The versions that a node can run; `nil` from a node of the first release.
    private func versions(at address: NodeAddress, _ deadline: NIODeadline) async throws -> NodeVersions? {
        let response: ClientResponse
        do throws(FlotillaError) { response = try await send(.listVersions, to: address, deadline) } catch {
            guard error.code == .unsupported else { throw error }
            return nil
        }
        guard case .versions(let versions) = response else { throw response.unexpected }
        return versions
    }
}

extension ClusterPage.Cluster {
    /// Whether the other answer has a higher version of the cluster's state machine.
    fileprivate func isBehind(_ other: ClusterPage.Cluster) -> Bool {
        guard let theirs = other.version else { return false }
        return version.map { $0 < theirs } ?? true
    }
}
