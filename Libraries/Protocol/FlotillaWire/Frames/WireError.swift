/// Why received or stored bytes can't be read.
public struct WireError: Error, Equatable, CustomStringConvertible {
    /// The kind of fault.
    public struct Code: Hashable, Sendable, CustomStringConvertible {
        private enum Value: String {
            case truncated
            case malformed
            case limit
            case version
            case checksum
            case thrown
        }
        private let value: Value
        private init(_ value: Value) { self.value = value }
        /// The bytes end before the message does.
        public static let truncated = Code(.truncated)
        /// A field has a value that it can't have.
        public static let malformed = Code(.malformed)
        /// A length or a count is above its limit.
        public static let limit = Code(.limit)
        /// The other side speaks another major version of the protocol.
        public static let version = Code(.version)
        /// A checksum does not match.
        public static let checksum = Code(.checksum)
        /// A query was read, but its machine has thrown an error.
        package static let thrown = Code(.thrown)
        /// The code's name.
        public var description: String { value.rawValue }
    }

    /// The kind of fault.
    public let code: Code
    /// What is wrong, for people.
    public let message: String

    public init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
    }

    /// Code and message.
    public var description: String { "\(code): \(message)" }
}
