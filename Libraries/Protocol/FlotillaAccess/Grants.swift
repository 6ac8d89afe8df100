import FlotillaWire

/// The permissions that an access file grants to one node or client.
package struct Grants: Equatable, Sendable {
    /// The node or client that has these permissions.
    package let name: CertifiedName
    /// The rules of the access file that match `name`.
    let lines: [AccessFile.Line]

    /// Whether the node or client has no permission for any cluster, in which case it may not connect.
    package var isEmpty: Bool {
        lines.contains { $0.right == nil && $0.clusters.matchesAll }
            || (name.role == .client && !lines.contains { $0.right != nil })
    }

    /// Returns the permissions for one cluster.
    package func rights(to cluster: ClusterName) -> Rights {
        rights(of: lines.filter { $0.clusters.matches(cluster.description) })
    }

    /// The permissions that apply to all clusters, including future clusters. Empty if a `none` rule denies access to
    /// any cluster.
    package var rightsToAll: Rights {
        rights(of: lines.filter { $0.right == nil || $0.clusters.matchesAll })
    }

    private func rights(of lines: [AccessFile.Line]) -> Rights {
        if lines.contains(where: { $0.right == nil }) { return [] }
        if name.role == .node { return .all }
        return lines.reduce(into: []) { rights, line in rights.formUnion(line.right?.withIncluded ?? []) }
    }

    /// Checks a permission, and returns the error message for the client if the permission is missing.
    ///
    /// - Parameter cluster: The cluster that the request accesses, or `nil` for all clusters.
    /// - Returns: `nil` if the request is allowed.
    package func refusal(of right: Right, to cluster: ClusterName?) -> String? {
        let rights = cluster.map { self.rights(to: $0) } ?? rightsToAll
        if rights.include(right) { return nil }
        guard let cluster else {
            return "\(name) may not \(right.verb) all clusters: for all clusters it has \(rights)"
        }
        return "\(name) may not \(right.verb) cluster \(cluster): it has \(rights)"
    }
}

extension Right {
    /// The verb that describes this permission in an error message such as "may not write to cluster orders".
    fileprivate var verb: String {
        switch self {
        case .observe: "observe"
        case .read: "read"
        case .write: "write to"
        case .archive: "archive"
        case .admin: "administer"
        }
    }
}
