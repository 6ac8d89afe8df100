import FlotillaCoding
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

/// Tests that a decoding error names the type and the field that new code cannot decode.
@Suite struct ErrorTests {
    private enum Old: FlotillaCodable {
        case pay(String, amount: Int)
        case refund(amount: Int, note: String)
        case tip(Int, Int)
        case count(cents: Int)
        case close
    }

    private enum New: FlotillaCodable {
        case pay(branch: String?, String, amount: Int)
        case refund(amount: Int)
        case tip(Int)
        case count(cents: Double)
    }

    private func message<Value: FlotillaCodable>(reading value: some FlotillaCodable, as type: Value.Type) -> String? {
        #expect(throws: WireError.self) { try readStrictly(type, from: bytes(of: value)) }?.message
    }

    @Test func `a decoding error names an enum case that was removed`() {
        #expect(message(reading: Old.close, as: New.self) == "New can't be read: New has no case 'close'")
        #expect(message(reading: [Old.close], as: [New].self)?.hasSuffix("at 0: New has no case 'close'") == true)
    }

    @Test func `a decoding error names a field that was removed`() {
        #expect(
            message(reading: Old.refund(amount: 1, note: "late"), as: New.self)
                == "New does not know the field 'note' at refund")
    }

    @Test func `a decoding error names a field whose type has changed`() {
        #expect(
            message(reading: Old.count(cents: 5), as: New.self)
                == "New can't be read at count.cents: expected a number with a fraction, found a whole number")
    }

    @Test func `a decoding error names an unlabelled associated value by its position`() {
        #expect(
            message(reading: Old.pay("ann", amount: 1), as: New.self)
                == "New can't be read at pay: the unlabelled value at position 2 ('_1') of the case 'pay' of New is missing"
        )
        #expect(
            message(reading: Old.tip(1, 2), as: New.self)
                == "New does not know the unlabelled value at position 2 ('_1') of the case 'tip' at tip")
    }

    @Test func `a decoding error stays short even with many long unknown field names`() throws {
        struct Empty: FlotillaCodable {}
        let fields = Dictionary(uniqueKeysWithValues: (0..<1_000).map { (String(repeating: "\($0)", count: 500), 1) })
        let text = try #require(message(reading: fields, as: Empty.self))
        #expect(text.hasSuffix(" and more") && text.utf8.count < 255, "\(text)")
    }

    private struct Shop: CodableMachine {
        struct Stock: Codable {
            var count: Int
            var cancelled = 0
        }
        var items: [String: Stock] = [:]
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Int, at context: ApplyContext, effects: inout Effects) -> Bool { true }
        func answer(_ item: String, at context: QueryContext) -> Int? { items[item]?.count }
    }

    @Test func `the error for a nested field missing from a snapshot names the field and a remedy`() throws {
        var shop = Shop(configuration: MachineConfiguration(cluster: try ClusterName("shop")))
        let old = ByteBuffer(bytes: bytes(of: ["items": ["pear": ["count": 3]]]))
        let error = #expect(throws: WireError.self) { try shop.restore(old) }
        #expect(
            error?.message == "Shop can't be read at items.pear: the field 'cancelled' of Stock is missing. "
                + "Only top-level fields get default values. "
                + "Make the field optional, or run the code that wrote the snapshot")
    }

    private struct Invoice: FlotillaCodable {
        enum CodingKeys: CodingKey { case kind }
        let kind = "invoice"
    }

    @Test func `a command with a constant field is rejected with a backward-compatible remedy`() throws {
        struct Corrected: FlotillaCodable { var kind: String { "invoice" } }
        #expect(
            message(reading: Invoice(), as: Invoice.self) == "Invoice encodes the field 'kind' but never decodes it. "
                + "Make a `let` with a value a computed property, or omit it from CodingKeys")
        #expect(try readStrictly(Invoice.self, from: bytes(of: Corrected())).kind == Corrected().kind)
        #expect(
            message(reading: ["kind": "", "note": ""], as: Invoice.self) == "Invoice does not know the field 'note'")
    }
}
