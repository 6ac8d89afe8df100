/// The name of a client, as stated in the client's certificate.
@_documentation(visibility: internal)
public struct ClientName: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The name as a string.
    public let description: String

    /// Creates a client name, or throws if `text` violates the rules described at `NameError`.
    public init(_ text: String) throws(NameError) {
        try NameRule.check(text, as: "client name")
        description = text
    }

    /// Orders names as strings.
    public static func < (left: ClientName, right: ClientName) -> Bool { left.description < right.description }
}
