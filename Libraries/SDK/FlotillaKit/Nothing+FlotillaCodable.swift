import FlotillaCoding
import FlotillaMachine
import FlotillaWire

// A type can conform to a protocol only once in a process. Programs that import FlotillaCoding directly may declare this
// conformance themselves, with their own encoding, so it must not move to a module that those programs link.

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
