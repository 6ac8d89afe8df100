/// Why a text is not a valid name.
public struct NameError: Error, Equatable, CustomStringConvertible {
    /// What the text was to name, such as "node name".
    public let kind: String
    /// The rule that the text breaks.
    public let reason: String
    public var description: String { "invalid \(kind): \(reason)" }
}

/// The rule for all names: 1 to 255 bytes of UTF-8, no control characters, none of `@ / , =`, and neither `.` nor `..`.
enum NameRule {
    static func check(_ text: String, as kind: String) throws(NameError) {
        let bytes = text.utf8
        guard !bytes.isEmpty else { throw NameError(kind: kind, reason: "it is empty") }
        guard bytes.count <= Limits.nameBytes else {
            throw NameError(kind: kind, reason: "it has \(bytes.count) bytes, the limit is \(Limits.nameBytes)")
        }
        guard text != ".", text != ".." else { throw NameError(kind: kind, reason: "'\(text)' is not allowed") }
        for scalar in text.unicodeScalars {
            if scalar.value < 0x20 || (0x7f...0x9f).contains(scalar.value) {
                throw NameError(kind: kind, reason: "it contains a control character")
            }
            if "@/,=".unicodeScalars.contains(scalar) {
                throw NameError(kind: kind, reason: "'\(scalar)' is not allowed in it")
            }
        }
    }
}

/// The name of a node. Nodes that know each other have different names.
public struct NodeName: Hashable, Comparable, Sendable, CustomStringConvertible {
    public let description: String

    /// Throws if the text breaks the rule for names.
    public init(_ text: String) throws(NameError) {
        try NameRule.check(text, as: "node name")
        description = text
    }

    public static func < (left: NodeName, right: NodeName) -> Bool { left.description < right.description }
}

/// The name of a cluster. A node hosts members of at most one cluster of a name.
public struct ClusterName: Hashable, Comparable, Sendable, CustomStringConvertible {
    public let description: String

    /// Throws if the text breaks the rule for names.
    public init(_ text: String) throws(NameError) {
        try NameRule.check(text, as: "cluster name")
        description = text
    }

    public static func < (left: ClusterName, right: ClusterName) -> Bool { left.description < right.description }
}

/// The fleet's catalogue of names is a cluster too. Its name has a slash, so no user's cluster can have it.
extension ClusterName {
    private static let cataloguePrefix = "catalogue/"

    package init(catalogue: ClusterID) { description = Self.cataloguePrefix + catalogue.description.suffix(16) }

    /// `nil` for a text that names no catalogue.
    init?(catalogue text: String) {
        guard text.utf8.starts(with: Self.cataloguePrefix.utf8),
            text.utf8.count == Self.cataloguePrefix.utf8.count + 16,
            UInt64(text.suffix(16), radix: 16) != nil
        else { return nil }
        description = text
    }

    package var isCatalogue: Bool { description.utf8.starts(with: Self.cataloguePrefix.utf8) }
}

/// The name of a member of a cluster, written `name@node`.
public struct ServerID: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The name of the server, by convention that of its cluster.
    public let name: String
    /// The node that hosts it.
    public let node: NodeName

    /// Throws if `name` breaks the rule for names.
    public init(name: String, node: NodeName) throws(NameError) {
        try NameRule.check(name, as: "server name")
        self.name = name
        self.node = node
    }

    /// The server of a cluster on a node, named after the cluster.
    public init(cluster: ClusterName, node: NodeName) {
        name = cluster.description
        self.node = node
    }

    /// Reads `name@node`.
    public init(_ text: String) throws(NameError) {
        // Not by characters: some scalars of a name form one with the `@` beside them.
        let parts = text.unicodeScalars.split(separator: "@", omittingEmptySubsequences: false)
        guard parts.count == 2 else {
            throw NameError(kind: "server", reason: "'\(text)' is not written name@node")
        }
        try self.init(name: String(parts[0]), node: NodeName(String(parts[1])))
    }

    public var description: String { "\(name)@\(node)" }

    public static func < (left: ServerID, right: ServerID) -> Bool {
        left.name != right.name ? left.name < right.name : left.node < right.node
    }
}

/// Where a node listens: a host name or address, and a port.
public struct NodeAddress: Hashable, Sendable, CustomStringConvertible {
    /// Host name, IPv4 address, or IPv6 address without brackets.
    public let host: String
    /// The TCP port. A node that listens on port 0 gets a free one from the system.
    public let port: UInt16

    public init(host: String, port: UInt16) {
        self.host = host
        self.port = port
    }

    /// Reads `host:port` or `[IPv6]:port`.
    public init(_ text: String) throws(NameError) {
        guard let colon = text.lastIndex(of: ":"), let port = UInt16(text[text.index(after: colon)...]),
            text[text.index(after: colon)...].utf8.allSatisfy({ $0 != UInt8(ascii: "+") && $0 != UInt8(ascii: "-") })
        else {
            throw NameError(kind: "address", reason: "'\(text)' is not written host:port")
        }
        var host = text[..<colon]
        if host.hasPrefix("["), host.hasSuffix("]") { host = host.dropFirst().dropLast() }
        guard !host.isEmpty, host.utf8.count <= Limits.nameBytes else {
            throw NameError(kind: "address", reason: "'\(text)' has no usable host")
        }
        self.init(host: String(host), port: port)
    }

    /// `host:port`, IPv6 addresses in brackets.
    public var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }
}
