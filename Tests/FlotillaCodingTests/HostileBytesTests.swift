import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import TestSupport
import Testing

@testable import FlotillaCoding

/// Tests decoding of corrupted input. The decoder must either reject the input, or return a value that encodes to the
/// same bytes.
@Suite(.timeLimit(.minutes(1)), .realTime) struct HostileBytesTests {
    /// A value with exactly one valid encoding. It has no sets or optionals, for which the decoder accepts several
    /// encodings.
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

    @Test func `every truncated encoding is rejected`() {
        let whole = bytes(of: Sample())
        for length in 0..<whole.count {
            #expect(throws: WireError.self, "\(length) bytes") { try read(Sample.self, from: Array(whole[..<length])) }
        }
    }

    @Test(arguments: 1...8 as ClosedRange<UInt64>) func `mutated bytes are rejected or round-trip exactly`(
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
            // Allow one difference: an empty list (0x80) can also be decoded from an empty byte string (0x40), as
            // `Data` writes it.
            let again = bytes(of: found)
            let isSame =
                again.count <= changed.count && zip(changed, again).allSatisfy { $0 == $1 || $0 == 0x40 && $1 == 0x80 }
            if !isSame { Issue.record("\(changed) is read as \(found)") }
        }
        // Check that some mutated inputs were decoded, because otherwise the comparison above would never run.
        #expect(read > 100)
    }

    @Test(arguments: [
        "9b7fffffffffffffff", "9bffffffffffffffff", "bb7fffffffffffffff", "bbffffffffffffffff", "7b7fffffffffffffff",
        "5bffffffffffffffff", "9a00010000", "ba00010000", "7a00010000", "81", "a1", "a16161", "61", "41", "18", "f9",
        "",
    ]) func `a length that exceeds the input is rejected`(digits: String) {
        #expect(throws: WireError.self) { try read(Item.self, from: mark + bytes(inHexadecimal: digits)) }
    }

    @Test(arguments: [
        // A map with unsorted keys, and a map with a duplicate key.
        "a2616201616102", "a2616101616102",
        // A string with invalid UTF-8, followed by two integers and a length that are not in their shortest encoding.
        "61ff", "1817", "190001", "5800",
    ]) func `non-canonical CBOR and invalid UTF-8 are rejected`(digits: String) {
        #expect(throws: WireError.self) { try read(Item.self, from: mark + bytes(inHexadecimal: digits)) }
    }

    private struct Tree: FlotillaCodable { var inner: [Tree] = [] }

    @Test func `a value nested more than 64 levels deep is rejected`() throws {
        func tree(_ depth: Int) -> Tree { depth == 1 ? Tree() : Tree(inner: [tree(depth - 1)]) }
        // Each `Tree` adds two levels, a map and a list, so a depth of 32 reaches the limit of 64.
        _ = try readStrictly(Tree.self, from: bytes(of: tree(32)))
        #expect(bytes(of: tree(33)) == mark + [0xf7])
        for kind: UInt8 in [0x81, 0xa1] {
            // Each step opens a one-element list, or a map with one field whose name is empty.
            let step: [UInt8] = kind == 0x81 ? [kind] : [kind, 0x60]
            var deep = mark
            for _ in 0..<1_000_000 { deep += step }
            deep.append(0xf6)
            #expect(throws: WireError.self) { try read(Item.self, from: deep) }
            #expect(throws: WireError.self) { try read(Bool.self, from: deep) }
        }
    }

    /// A type that decodes its fields in reverse order, which is the worst case for the decoder's field lookup.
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

    /// With a linear search for each field, this test would take minutes and exceed the suite's time limit.
    @Test func `decoding 200,000 fields does not take quadratic time`() throws {
        let count = 200_000
        let table = Dictionary(uniqueKeysWithValues: (0..<count).map { ("field \($0)", 1) })
        let written = bytes(of: table)
        #expect(try read(from: written) == table)
        let found = try readStrictly(Backwards.self, from: written)
        #expect(found.sum == count)
    }

    /// A type may retain its decoder, which must not access the input bytes after they have been freed.
    @Test func `a decoder that is retained after decoding throws when it is used`() throws {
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
