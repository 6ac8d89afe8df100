/// What a client may do to clusters.
public enum Right: String, CaseIterable, Sendable {
    /// See who is there and how it is, but nothing that clusters hold.
    case observe
    /// Ask queries.
    case read
    /// Send commands.
    case write
    /// Copy clusters with all that their logs have, which may have been deleted since.
    case archive
    /// Start, change and delete clusters.
    case admin

    /// The right with those that it includes.
    public var withIncluded: Rights {
        switch self {
        case .observe: [.observe]
        case .read: [.observe, .read]
        case .write: [.observe, .read, .write]
        case .archive: [.observe, .archive]
        case .admin: .all
        }
    }
}

/// Several rights.
public struct Rights: OptionSet, Sendable, CustomStringConvertible {
    public let rawValue: UInt8
    public init(rawValue: UInt8) { self.rawValue = rawValue }

    public static let observe = Rights(rawValue: 1 << 0)
    public static let read = Rights(rawValue: 1 << 1)
    public static let write = Rights(rawValue: 1 << 2)
    public static let archive = Rights(rawValue: 1 << 3)
    public static let admin = Rights(rawValue: 1 << 4)
    public static let all: Rights = [.observe, .read, .write, .archive, .admin]

    /// Whether a right is among them.
    public func include(_ right: Right) -> Bool { isSuperset(of: right.withIncluded) }

    /// Their names, or `no right`.
    public var description: String {
        let names = Right.allCases.filter(include).map(\.rawValue)
        return names.isEmpty ? "no permissions" : names.joined(separator: ", ")
    }
}
