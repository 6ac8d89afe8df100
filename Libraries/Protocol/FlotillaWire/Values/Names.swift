/// An error that explains why a string is not a valid name or address.
///
/// The name of a node, cluster, member or client consists of 1 to 255 bytes of UTF-8. A name must not contain control
/// characters or any of `@ / , =`, and must not be `.` or `..`.
public struct NameError: Error, Equatable, CustomStringConvertible {
    /// The kind of value that was expected, such as "node name".
    public let kind: String
    /// A human-readable explanation of the rule that the string violates.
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

/// The name of a node, which is unique within a fleet.
public struct NodeName: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The name as a string.
    public let description: String

    /// Creates a node name.
    ///
    /// - Throws: ``NameError`` if `text` is empty, exceeds 255 bytes, is `.` or `..`, or contains a control character
    ///   or any of `@ / , =`.
    public init(_ text: String) throws(NameError) {
        try NameRule.check(text, as: "node name")
        description = text
    }

    public static func < (left: NodeName, right: NodeName) -> Bool { left.description < right.description }
}

/// The name of a cluster.
///
/// A node never hosts members of two clusters with the same name.
public struct ClusterName: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The name as a string.
    public let description: String

    /// Creates a cluster name.
    ///
    /// - Throws: ``NameError`` if `text` is empty, exceeds 255 bytes, is `.` or `..`, or contains a control character
    ///   or any of `@ / , =`.
    public init(_ text: String) throws(NameError) {
        try NameRule.check(text, as: "cluster name")
        description = text
    }

    public static func < (left: ClusterName, right: ClusterName) -> Bool { left.description < right.description }
}

/// The fleet's catalogue of names is itself a cluster. The catalogue's name contains a slash, so it cannot conflict
/// with the name of a user's cluster.
extension ClusterName {
    private static let cataloguePrefix = "catalogue/"

    package init(catalogue: ClusterID) { description = Self.cataloguePrefix + catalogue.description.suffix(16) }

    /// Returns `nil` if `text` is not the name of a catalogue.
    init?(catalogue text: String) {
        guard text.utf8.starts(with: Self.cataloguePrefix.utf8),
            text.utf8.count == Self.cataloguePrefix.utf8.count + 16,
            UInt64(text.suffix(16), radix: 16) != nil
        else { return nil }
        description = text
    }

    package var isCatalogue: Bool { description.utf8.starts(with: Self.cataloguePrefix.utf8) }
}

/// The full name of a cluster's member, written `name@node`.
///
/// A later member can have the same name. To distinguish the two members, compare their ``ServerUID`` values.
public struct ServerID: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The member's name, which by convention is the name of its cluster.
    public let name: String
    /// The node that hosts the member.
    public let node: NodeName

    /// Creates the full name of a member on a node.
    ///
    /// - Throws: ``NameError`` if `name` is not a valid name.
    public init(name: String, node: NodeName) throws(NameError) {
        try NameRule.check(name, as: "server name")
        self.name = name
        self.node = node
    }

    /// Creates the conventional name of a cluster's member on a node: `cluster@node`.
    public init(cluster: ClusterName, node: NodeName) {
        name = cluster.description
        self.node = node
    }

    /// Parses a string of the form `name@node`.
    ///
    /// - Throws: ``NameError`` if the string has a different form, or if either part is not a valid name.
    public init(_ text: String) throws(NameError) {
        // Split by Unicode scalars, because some scalars combine with an adjacent `@` into a single character.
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

/// The network address of a node, consisting of a host and a TCP port.
public struct NodeAddress: Hashable, Sendable, CustomStringConvertible {
    /// A host name, an IPv4 address, or an IPv6 address without brackets.
    public let host: String
    /// The TCP port. If a node is configured to listen on port 0, the operating system assigns a free port.
    public let port: UInt16

    /// Creates an address without validating or resolving the host.
    public init(host: String, port: UInt16) {
        self.host = host
        self.port = port
    }

    /// Parses a string of the form `host:port` or `[IPv6]:port`, without resolving the host.
    ///
    /// - Throws: ``NameError`` if the port is not a number from 0 to 65,535, or if the host is empty or exceeds 255
    ///   bytes.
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

    /// The address in the form `host:port`, with an IPv6 address in brackets.
    public var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }
}
