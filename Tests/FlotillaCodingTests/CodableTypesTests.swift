import FlotillaCoding
import FlotillaWire
import Testing

/// Tests `Codable` types with unusual implementations of `encode(to:)` and `init(from:)`.
@Suite struct CodableTypesTests {
    private class Vehicle: Codable {
        let wheels: Int
        init(wheels: Int) { self.wheels = wheels }
    }

    private final class Truck: Vehicle {
        private enum Keys: CodingKey {
            case load
        }
        let load: Int

        init(wheels: Int, load: Int) {
            self.load = load
            super.init(wheels: wheels)
        }

        required init(from decoder: any Decoder) throws {
            let fields = try decoder.container(keyedBy: Keys.self)
            load = try fields.decode(Int.self, forKey: .load)
            try super.init(from: try fields.superDecoder())
        }

        /// Requests the superclass's encoder before encoding `load`, but writes to that encoder afterwards.
        override func encode(to encoder: any Encoder) throws {
            var fields = encoder.container(keyedBy: Keys.self)
            let inherited = fields.superEncoder()
            try fields.encode(load, forKey: .load)
            try super.encode(to: inherited)
        }
    }

    /// Wraps an object so that it can be encoded. `@unchecked Sendable` is safe because the object is immutable.
    private struct Fleet: FlotillaCodable, @unchecked Sendable { var truck: Truck }

    @Test func `a subclass encodes its inherited fields in a nested container`() throws {
        let written = bytes(of: Fleet(truck: Truck(wheels: 6, load: 40)))
        let expected = "a1 65747275636b a2 646c6f6164 1828 657375706572 a1 66776865656c73 06"
        #expect(written == mark + bytes(inHexadecimal: expected))
        let fleet = try readStrictly(Fleet.self, from: written)
        #expect(fleet.truck.wheels == 6 && fleet.truck.load == 40)
    }

    /// A type that alternates between two nested lists while it encodes its numbers.
    private struct Woven: FlotillaCodable, Equatable {
        private enum Keys: CodingKey {
            case even
            case odd
        }
        var numbers: [Int]
        init(_ numbers: [Int]) { self.numbers = numbers }

        init(from decoder: any Decoder) throws {
            let fields = try decoder.container(keyedBy: Keys.self)
            var even = try fields.nestedUnkeyedContainer(forKey: .even)
            var odd = try fields.nestedUnkeyedContainer(forKey: .odd)
            numbers = []
            while !even.isAtEnd || !odd.isAtEnd {
                if !odd.isAtEnd { numbers.append(try odd.decode(Int.self)) }
                if !even.isAtEnd { numbers.append(try even.decode(Int.self)) }
            }
        }

        func encode(to encoder: any Encoder) throws {
            var fields = encoder.container(keyedBy: Keys.self)
            var even = fields.nestedUnkeyedContainer(forKey: .even)
            var odd = fields.nestedUnkeyedContainer(forKey: .odd)
            for number in numbers { if number % 2 == 0 { try even.encode(number) } else { try odd.encode(number) } }
        }
    }

    @Test func `two lists whose elements are encoded alternately stay separate`() throws {
        let written = bytes(of: Woven([1, 2, 3, 4, 5]))
        #expect(written == mark + bytes(inHexadecimal: "a2 636f6464 83010305 646576656e 820204"))
        #expect(try readStrictly(from: written) == Woven([1, 2, 3, 4, 5]))
    }

    private struct Empty: FlotillaCodable, Equatable {}
    private struct Wide: FlotillaCodable { var number: Int128 }
    private struct Twice: FlotillaCodable {
        func encode(to encoder: any Encoder) throws {
            var place = encoder.singleValueContainer()
            try place.encode(1)
            try place.encode(2)
        }
        init() {}
        init(from decoder: any Decoder) throws {}
    }

    @Test func `a type without fields is encoded as an empty map`() throws {
        #expect(try readStrictly(Empty.self, from: bytes(of: Empty())) == Empty())
        #expect(bytes(of: [Empty(), Empty()]) == mark + [0x82, 0xa0, 0xa0])
    }

    @Test func `an unencodable value is written as a marker that the decoder rejects`() {
        #expect(bytes(of: Wide(number: 1)) == mark + [0xf7])
        #expect(bytes(of: Twice()) == mark + [0xf7])
        #expect(throws: WireError.self) { try read(Wide.self, from: bytes(of: Wide(number: 1))) }
        #expect(throws: WireError.self) { try read(Empty.self, from: bytes(of: Twice())) }
        // The failures must not affect the encoding of the next value.
        #expect(bytes(of: 7) == mark + [0x07])
    }

    @Test func `a decoding error names the path of the invalid field`() {
        let wrong = bytes(of: ["parts": [["name": "x"], ["name": "y"]]])
        struct Part: Codable { var name: Int }
        struct Parts: FlotillaCodable { var parts: [Part] }
        let error = #expect(throws: WireError.self) { try read(Parts.self, from: wrong) }
        #expect(error?.message.contains("at parts.0.name: ") == true, "\(error?.message ?? "")")
    }
}
