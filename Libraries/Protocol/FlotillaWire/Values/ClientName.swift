/// The name of a client, as its certificate has it.
@_documentation(visibility: internal)
public struct ClientName: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The text.
    public let description: String

    /// Checks the rule for names.
    public init(_ text: String) throws(NameError) {
        try NameRule.check(text, as: "client name")
        description = text
    }

    /// Orders by the text.
    public static func < (left: ClientName, right: ClientName) -> Bool { left.description < right.description }
}
