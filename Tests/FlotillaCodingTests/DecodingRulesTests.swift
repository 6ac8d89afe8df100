import FlotillaCoding
import FlotillaMachine
import FlotillaTesting
import FlotillaWire
import NIOCore
import Testing

/// Tests handwritten types that work with Foundation's coders, and the rules by which older log entries are decoded.
@Suite struct DecodingRulesTests {
    /// A list of texts and links, which tries a link first.
    private struct RichText: FlotillaCodable, Equatable {
        enum Keys: CodingKey { case href }
        var parts: [String] = []

        init(_ parts: String...) { self.parts = parts }

        init(from decoder: any Decoder) throws {
            var list = try decoder.unkeyedContainer()
            while !list.isAtEnd {
                let link = try? list.nestedContainer(keyedBy: Keys.self)
                parts.append(try link?.decode(String.self, forKey: .href) ?? list.decode(String.self))
            }
        }

        func encode(to encoder: any Encoder) throws {
            var list = encoder.unkeyedContainer()
            for part in parts { try list.encode(part) }
        }
    }

    private struct Identifier: FlotillaCodable, Equatable {
        var text: String

        init(_ text: String) { self.text = text }

        init(from decoder: any Decoder) throws {
            let value = try decoder.singleValueContainer()
            do { text = "\(try value.decode(Int.self))" } catch DecodingError.typeMismatch {
                text = try value.decode(String.self)
            }
        }

        func encode(to encoder: any Encoder) throws { try text.encode(to: encoder) }
    }

    /// Takes its name from its key in a dictionary.
    private struct Product: FlotillaCodable, Equatable {
        enum CodingKeys: CodingKey { case price }
        var name: String
        var price = 41

        init(_ name: String) { self.name = name }

        init(from decoder: any Decoder) throws {
            name = decoder.codingPath.last?.stringValue ?? ""
            price = try decoder.container(keyedBy: CodingKeys.self).decode(Int.self, forKey: .price)
        }
    }

    private struct Forwarding<Value: Codable & Equatable & Sendable>: FlotillaCodable, Equatable {
        var value: Value

        init(_ value: Value) { self.value = value }
        init(from decoder: any Decoder) throws { value = try decoder.singleValueContainer().decode(Value.self) }
        func encode(to encoder: any Encoder) throws { try value.encode(to: encoder) }
    }

    private struct Editor: CodableMachine {
        var text = RichText()
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: RichText, at context: ApplyContext, effects: inout Effects) { text = command }
        func answer(_ query: Bool, at context: QueryContext) -> [String] { text.parts }
    }

    private func decode<Value: FlotillaCodable>(_ value: Value, by rules: DecodingRules) -> Value? {
        var reader = WireReader(command: ByteBuffer(bytes: bytes(of: value)), rules: rules)
        return try? Value(strictlyFrom: &reader)
    }

    private func check<Value: FlotillaCodable & Equatable>(_ value: Value, wasReadAs old: Value?) {
        #expect(decode(value, by: .current) == value)
        #expect(decode(value, by: .belowLevel4) == old && decode(value, by: .unchecked) == old)
        #expect(decode(value, by: .both) == (old == value ? value : nil))
    }

    @Test
    func `a value is read whole, an old entry as before, and a leader below level 4 accepts only what both read alike`()
    {
        check(RichText("Do not ", "pay"), wasReadAs: RichText("pay"))
        check(Identifier("a7"), wasReadAs: nil)
        check(["oak": Product("oak")], wasReadAs: ["oak": Product("")])
        check(Forwarding<[UInt8]>([1, 200]), wasReadAs: nil)
        check(Forwarding(ByteBuffer(string: "salt")), wasReadAs: nil)
        check(["": Product("")], wasReadAs: ["": Product("")])
    }

    @Test func `an entry's mark selects the rules`() {
        for version in [0, 1, 40_000] as [MachineVersion] {
            let marks = [DecodingRules.mark(checkedAt: version), EntryHeader.mark(checkedAt: version), 0]
            #expect(marks.map { DecodingRules(mark: $0, at: version) } == [.current, .belowLevel4, .unchecked])
        }
    }

    @Test func `a cluster keeps all elements of a command, also in a snapshot`() throws {
        let editor = try TestCluster(of: Editor.self)
        try editor.process(RichText("Do not ", "pay"))
        try editor.takeSnapshot()
        #expect(try editor.query(true) == ["Do not ", "pay"])
    }

    /// Quadratic time would exceed the time limit.
    @Test(.timeLimit(.minutes(1))) func `each value of a large dictionary finds its key`() throws {
        let products = Dictionary(uniqueKeysWithValues: (0..<100_000).map { ("p\($0)", Product("p\($0)")) })
        #expect(decode(products, by: .current) == products)
    }
}
