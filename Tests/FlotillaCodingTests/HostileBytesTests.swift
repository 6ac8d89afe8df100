import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import Testing

@testable import FlotillaCoding

/// Bytes that nobody has written so: they are refused, or read as what has these very bytes. Nothing else may happen.
@Suite(.timeLimit(.minutes(1))) struct HostileBytesTests {
    /// Without sets and optional values, which may be written in more than one way.
    private struct Sample: FlotillaCodable, Equatable {
        var parts = [
            Everything.Part(name: "A1", until: LeaderTime(nanosecondsSince1970: 1 << 60), weight: 0.5, isNew: true),
            Everything.Part(name: "\u{fc}", until: LeaderTime(nanosecondsSince1970: 0), weight: 1e30, isNew: false),
        ]
        var table = ["a": [1, -300], "bb": [], "c": [Int.max, Int.min]]
        var choice = Everything.Choice.again(.number(7))
        var data = [UInt8](repeating: 3, count: 30)
        var fraction = 1.1
    }

    @Test func `no beginning of a value is one`() {
        let whole = bytes(of: Sample())
        for length in 0..<whole.count {
            #expect(throws: WireError.self, "\(length) bytes") { try read(Sample.self, from: Array(whole[..<length])) }
        }
    }

    @Test(arguments: 1...8 as ClosedRange<UInt64>) func `changed bytes are refused, or are those of another value`(
        seed: UInt64
    ) {
        let whole = bytes(of: Sample())
        var random = SplitMix64(seed: seed)
        var read = 0
        for _ in 0..<10_000 {
            var changed = whole
            for _ in 0..<Int.random(in: 1...3, using: &random) {
                let place = Int.random(in: mark.count..<changed.count, using: &random)
                switch Int.random(in: 0..<4, using: &random) {
                case 0: changed[place] = UInt8.random(in: 0...255, using: &random)
                case 1: changed[place] ^= 1 << UInt8.random(in: 0..<8, using: &random)
                case 2: changed.remove(at: place)
                default: changed.insert(UInt8.random(in: 0...255, using: &random), at: place)
                }
            }
            guard let found = try? readStrictly(Sample.self, from: changed) else { continue }
            read += 1
            // A list without values may come as no bytes too, as `Data` does.
            let again = bytes(of: found)
            let isSame =
                again.count <= changed.count && zip(changed, again).allSatisfy { $0 == $1 || $0 == 0x40 && $1 == 0x80 }
            if !isSame { Issue.record("\(changed) is read as \(found)") }
        }
        // Were nothing read any more, the test would have stopped testing.
        #expect(read > 100)
    }

    @Test(arguments: [
        "9b7fffffffffffffff", "9bffffffffffffffff", "bb7fffffffffffffff", "bbffffffffffffffff", "7b7fffffffffffffff",
        "5bffffffffffffffff", "9a00010000", "ba00010000", "7a00010000", "81", "a1", "a16161", "61", "41", "18", "f9",
        "",
    ]) func `a length beyond the end is refused`(digits: String) {
        #expect(throws: WireError.self) { try read(Item.self, from: mark + bytes(inHexadecimal: digits)) }
    }

    @Test(arguments: [
        // Fields in another order, and one that is there twice.
        "a2616201616102", "a2616101616102",
        // A text that is not UTF-8, and numbers and a length that take more bytes than they need.
        "61ff", "1817", "190001", "5800",
    ]) func `what no writer writes is refused`(digits: String) {
        #expect(throws: WireError.self) { try read(Item.self, from: mark + bytes(inHexadecimal: digits)) }
    }

    private struct Tree: FlotillaCodable { var inner: [Tree] = [] }

    @Test func `a value has 64 levels at most`() throws {
        func tree(_ depth: Int) -> Tree { depth == 1 ? Tree() : Tree(inner: [tree(depth - 1)]) }
        // Each is fields with a list.
        _ = try readStrictly(Tree.self, from: bytes(of: tree(32)))
        #expect(bytes(of: tree(33)) == mark + [0xf7])
        for kind: UInt8 in [0x81, 0xa1] {
            // A list, or fields of which one has no name.
            let step: [UInt8] = kind == 0x81 ? [kind] : [kind, 0x60]
            var deep = mark
            for _ in 0..<1_000_000 { deep += step }
            deep.append(0xf6)
            #expect(throws: WireError.self) { try read(Item.self, from: deep) }
            #expect(throws: WireError.self) { try read(Bool.self, from: deep) }
        }
    }

    /// Asks for its fields in the order that is the worst.
    private struct Backwards: FlotillaCodable {
        var sum = 0
        private struct Name: CodingKey {
            var stringValue: String
            var intValue: Int? { nil }
            init?(stringValue: String) { self.stringValue = stringValue }
            init?(intValue: Int) { nil }
        }
        init(from decoder: any Decoder) throws {
            let fields = try decoder.container(keyedBy: Name.self)
            for name in fields.allKeys.reversed() { sum += try fields.decode(Int.self, forKey: name) }
        }
        func encode(to encoder: any Encoder) {}
    }

    /// If each field took a look at all others, this would take minutes.
    @Test func `many fields take no more time each than few`() throws {
        let count = 200_000
        let table = Dictionary(uniqueKeysWithValues: (0..<count).map { ("field \($0)", 1) })
        let written = bytes(of: table)
        #expect(try read(from: written) == table)
        let found = try readStrictly(Backwards.self, from: written)
        #expect(found.sum == count)
    }

    /// What a type keeps of its decoder finds nothing when the bytes are gone.
    @Test func `a decoder that is kept reads nothing any more`() throws {
        final class Kept: Codable {
            let decoder: any Decoder
            init(from decoder: any Decoder) throws { self.decoder = decoder }
            func encode(to encoder: any Encoder) {}
        }
        let written = bytes(of: ["a": 1])
        let kept = try CodedValue.read(Kept.self, from: written)
        #expect(throws: DecodingError.self) { try Int(from: kept.decoder) }
        #expect(throws: DecodingError.self) { try [String: Int](from: kept.decoder) }
    }
}
