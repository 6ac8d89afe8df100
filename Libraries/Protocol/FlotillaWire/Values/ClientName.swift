/// The name of a client, as stated in the client's certificate.
package struct ClientName: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The name as a string.
    package let description: String

    /// Creates a client name, or throws if `text` violates the rules described at `NameError`.
    package init(_ text: String) throws(NameError) {
        try NameRule.check(text, as: "client name")
        description = text
    }

    /// Orders names as strings.
    package static func < (left: ClientName, right: ClientName) -> Bool { left.description < right.description }
}
