import FlotillaWire

/// What an access file gives to one name.
public struct Grants: Equatable, Sendable {
    /// Whose they are.
    public let name: CertifiedName
    /// Those that are about the name.
    let lines: [AccessFile.Line]

    /// Whether no right to anything is left: nobody who is called so may connect.
    public var isEmpty: Bool {
        lines.contains { $0.right == nil && $0.clusters.matchesAll }
            || (name.role == .client && !lines.contains { $0.right != nil })
    }

    /// The rights to a cluster.
    public func rights(to cluster: ClusterName) -> Rights {
        rights(of: lines.filter { $0.clusters.matches(cluster.description) })
    }

    /// The rights to all clusters, those that are still to be started too. Whoever is kept from one of them has none.
    public var rightsToAll: Rights {
        rights(of: lines.filter { $0.right == nil || $0.clusters.matchesAll })
    }

    private func rights(of lines: [AccessFile.Line]) -> Rights {
        if lines.contains(where: { $0.right == nil }) { return [] }
        if name.role == .node { return .all }
        return lines.reduce(into: []) { rights, line in rights.formUnion(line.right?.withIncluded ?? []) }
    }

    /// Why something is refused, for whoever asked for it.
    ///
    /// - Parameter cluster: what it was about; `nil` for all clusters.
    /// - Returns: `nil` when it is allowed.
    public func refusal(of right: Right, to cluster: ClusterName?) -> String? {
        let rights = cluster.map { self.rights(to: $0) } ?? rightsToAll
        if rights.include(right) { return nil }
        guard let cluster else {
            return "\(name) may not \(right.verb) all clusters: for all clusters it has \(rights)"
        }
        return "\(name) may not \(right.verb) cluster \(cluster): it has \(rights)"
    }
}

extension Right {
    /// What the right is needed for, before the name of a cluster.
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
