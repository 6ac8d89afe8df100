import FlotillaCoding
import FlotillaWire
import Testing

/// Tests optionals as whole replies and results, which are coded without a container.
struct OptionalValueTests {
    private struct Seat: FlotillaCodable, Equatable { var row: Int }

    /// Codes its value through a container.
    private struct Wrapper<Value: FlotillaCodable & Equatable>: FlotillaCodable, Equatable {
        var value: Value

        init(_ value: Value) { self.value = value }
        init(from decoder: any Decoder) throws { value = try decoder.singleValueContainer().decode(Value.self) }
        func encode(to encoder: any Encoder) throws {
            var container = encoder.singleValueContainer()
            try container.encode(value)
        }
    }

    private func compare<Value: FlotillaCodable & Equatable>(_ value: Value) throws {
        let expected = bytes(of: Wrapper(value))
        #expect(bytes(of: value) == expected)
        #expect(try read(Value.self, from: expected) == read(Wrapper<Value>.self, from: expected).value)
    }

    @Test func `an optional has the same bytes and value as in a container`() throws {
        for text in ["text", nil] { try compare(text) }
        try compare(Int64?.some(-7))
        try compare(Seat?.some(Seat(row: 3)))
        for nested in [Int??.some(4), .some(nil), nil] { try compare(nested) }
    }

    @Test func `an error names the optional type`() {
        let error = #expect(throws: WireError.self) { try read(Seat?.self, from: bytes(of: "text")) }
        #expect(error?.message.contains("Optional<Seat>") == true, "\(String(describing: error))")
    }
}
