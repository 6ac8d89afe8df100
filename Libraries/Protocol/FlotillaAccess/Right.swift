/// A permission that a client can have for a cluster.
package enum Right: String, CaseIterable, Sendable {
    /// Allows viewing members, status and metrics, but not the data in a cluster.
    case observe
    /// Allows sending queries.
    case read
    /// Allows sending commands.
    case write
    /// Allows copying a cluster's snapshots and Raft log, which can contain data that has since been deleted.
    case archive
    /// Allows creating, changing and deleting clusters, and includes all other permissions.
    case admin

    /// The set of this permission and all permissions that it implies.
    package var withIncluded: Rights {
        switch self {
        case .observe: [.observe]
        case .read: [.observe, .read]
        case .write: [.observe, .read, .write]
        case .archive: [.observe, .archive]
        case .admin: .all
        }
    }
}

/// A set of permissions.
package struct Rights: OptionSet, Sendable, CustomStringConvertible {
    package let rawValue: UInt8
    package init(rawValue: UInt8) { self.rawValue = rawValue }

    package static let observe = Rights(rawValue: 1 << 0)
    package static let read = Rights(rawValue: 1 << 1)
    package static let write = Rights(rawValue: 1 << 2)
    package static let archive = Rights(rawValue: 1 << 3)
    package static let admin = Rights(rawValue: 1 << 4)
    package static let all: Rights = [.observe, .read, .write, .archive, .admin]

    /// Returns whether the set contains `right` and all permissions that `right` implies.
    package func include(_ right: Right) -> Bool { isSuperset(of: right.withIncluded) }

    /// The names of the permissions, separated by commas, or "no permissions" for an empty set.
    package var description: String {
        let names = Right.allCases.filter(include).map(\.rawValue)
        return names.isEmpty ? "no permissions" : names.joined(separator: ", ")
    }
}
