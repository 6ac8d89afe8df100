/// An error that explains why received or stored bytes cannot be decoded.
public struct WireError: Error, Equatable, CustomStringConvertible {
    /// The kind of decoding failure.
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
        /// The input ends before the value is complete.
        public static let truncated = Code(.truncated)
        /// A field has an invalid value.
        public static let malformed = Code(.malformed)
        /// A length, count or other number exceeds its limit.
        public static let limit = Code(.limit)
        /// The other side uses a different major version of the protocol.
        public static let version = Code(.version)
        /// A checksum does not match.
        public static let checksum = Code(.checksum)
        /// A query was decoded, but the state machine threw an error while answering it.
        package static let thrown = Code(.thrown)
        /// The code's name.
        public var description: String { value.rawValue }
    }

    /// The kind of decoding failure.
    public let code: Code
    /// A human-readable explanation of the failure.
    public let message: String

    /// Creates an error with a code and a human-readable message.
    public init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
    }

    /// The code followed by the message.
    public var description: String { "\(code): \(message)" }
}
