import FlotillaCoding
import FlotillaMachine
import FlotillaWire

// The conformance of `Nothing` to `FlotillaCodable` must stay in this module. Applications that import FlotillaCoding
// directly may declare the conformance themselves, with their own encoding, and a type can conform to a protocol only
// once in a process.

/// Allows `Nothing` as the command of a `CodableMachine`. As a whole command, query or reply, `Nothing` has no bytes.
extension Nothing: FlotillaCodable {
    private enum NoKeys: CodingKey {}

    /// Creates the value without reading any bytes.
    public init(strictlyFrom reader: inout WireReader) throws(WireError) { self.init() }

    /// Decodes `Nothing` inside another value, from a container without fields.
    public init(from decoder: any Decoder) throws {
        _ = try decoder.container(keyedBy: NoKeys.self)
        self.init()
    }

    /// Encodes `Nothing` inside another value, as a container without fields.
    public func encode(to encoder: any Encoder) throws { _ = encoder.container(keyedBy: NoKeys.self) }
}
