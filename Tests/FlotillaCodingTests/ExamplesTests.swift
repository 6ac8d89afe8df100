import FlotillaCoding
import FlotillaWire
import Testing

/// Tests the CBOR examples of RFC 8949, appendix A. Supported deterministic encodings must round-trip exactly, and all
/// others must be rejected.
@Suite struct ExamplesTests {
    private static let used: [(String, Item)] = [
        ("00", .whole(0)), ("01", .whole(1)), ("0a", .whole(10)), ("17", .whole(23)), ("1818", .whole(24)),
        ("1819", .whole(25)), ("1864", .whole(100)), ("1903e8", .whole(1_000)), ("1a000f4240", .whole(1_000_000)),
        ("1b000000e8d4a51000", .whole(1_000_000_000_000)), ("1bffffffffffffffff", .large(.max)), ("20", .whole(-1)),
        ("29", .whole(-10)), ("3863", .whole(-100)), ("3903e7", .whole(-1_000)),
        ("f90000", .fraction(0)), ("f93c00", .fraction(1)), ("fb3ff199999999999a", .fraction(1.1)),
        ("f93e00", .fraction(1.5)), ("f97bff", .fraction(65_504)), ("fa47c35000", .fraction(100_000)),
        ("fa7f7fffff", .fraction(3.4028234663852886e+38)), ("fb7e37e43c8800759c", .fraction(1.0e+300)),
        ("f90001", .fraction(5.960464477539063e-8)), ("f90400", .fraction(0.00006103515625)),
        ("f9c400", .fraction(-4)), ("fbc010666666666666", .fraction(-4.1)), ("f97c00", .fraction(.infinity)),
        ("f9fc00", .fraction(-.infinity)),
        ("f4", .truth(false)), ("f5", .truth(true)), ("f6", .null),
        ("40", .data([])), ("4401020304", .data([1, 2, 3, 4])),
        ("60", .text("")), ("6161", .text("a")), ("6449455446", .text("IETF")), ("62225c", .text("\"\\")),
        ("62c3bc", .text("\u{fc}")), ("63e6b0b4", .text("\u{6c34}")), ("64f0908591", .text("\u{10151}")),
        ("80", .list([])), ("83010203", .list([.whole(1), .whole(2), .whole(3)])),
        (
            "8301820203820405",
            .list([.whole(1), .list([.whole(2), .whole(3)]), .list([.whole(4), .whole(5)])])
        ),
        ("98190102030405060708090a0b0c0d0e0f101112131415161718181819", .list((1...25).map { .whole($0) })),
        ("a0", .fields([:])), ("a26161016162820203", .fields(["a": .whole(1), "b": .list([.whole(2), .whole(3)])])),
        ("826161a161626163", .list([.text("a"), .fields(["b": .text("c")])])),
        (
            "a56161614161626142616361436164614461656145",
            .fields(["a": .text("A"), "b": .text("B"), "c": .text("C"), "d": .text("D"), "e": .text("E")])
        ),
    ]

    private static let refused: [String: [String]] = [
        "a number beyond 64 bits": ["c249010000000000000000", "3bffffffffffffffff", "c349010000000000000000"],
        "more bytes than it takes": [
            "fa7f800000", "fa7fc00000", "faff800000", "fb7ff0000000000000", "fb7ff8000000000000", "fbfff0000000000000",
        ],
        "undefined, and simple values": ["f7", "f0", "f8ff"],
        "tags": [
            "c074323031332d30332d32315432303a30343a30305a", "c11a514b67b0", "c1fb41d452d9e8200000", "d74401020304",
            "d818456449455446", "d82076687474703a2f2f7777772e6578616d706c652e636f6d",
        ],
        "names that are numbers": ["a201020304"],
        "no length at the beginning": [
            "5f42010243030405ff", "7f657374726561646d696e67ff", "9fff", "9f018202039f0405ffff", "9f01820203820405ff",
            "83018202039f0405ff", "83019f0203ff820405", "9f0102030405060708090a0b0c0d0e0f101112131415161718181819ff",
            "bf61610161629f0203ffff", "826161bf61626163ff", "bf6346756ef563416d7421ff",
        ],
    ]

    @Test func `the deterministic examples of the CBOR RFC decode and re-encode to the same bytes`() throws {
        for (digits, item) in Self.used {
            let example = mark + bytes(inHexadecimal: digits)
            #expect(try read(from: example) == item.asDecoded, "\(digits)")
            #expect(bytes(of: item) == example, "\(digits)")
        }
    }

    @Test func `unsupported and non-deterministic examples of the CBOR RFC are rejected`() {
        for (kind, examples) in Self.refused {
            for digits in examples {
                #expect(throws: WireError.self, "\(kind): \(digits)") {
                    try read(Item.self, from: mark + bytes(inHexadecimal: digits))
                }
            }
        }
    }

    /// Compares bit patterns, because -0.0 equals 0.0 and NaN equals nothing.
    @Test func `negative zero and NaN keep their bit patterns`() throws {
        let zero = mark + bytes(inHexadecimal: "f98000")
        #expect(bytes(of: -0.0) == zero)
        #expect(try read(Double.self, from: zero).sign == .minus)
        let none = mark + bytes(inHexadecimal: "f97e00")
        #expect(bytes(of: Double.nan) == none)
        #expect(try read(Double.self, from: none).bitPattern == Double.nan.bitPattern)
        let told = Double(nan: 0x5, signaling: false)
        #expect(try read(Double.self, from: bytes(of: told)).bitPattern == told.bitPattern)
    }
}

extension Item {
    /// The item that decoding returns. `Item` tries `[UInt8]` first, which also reads a list of small numbers.
    fileprivate var asDecoded: Item {
        switch self {
        case .list(let items):
            let bytes = items.compactMap { if case .whole(let number) = $0 { UInt8(exactly: number) } else { nil } }
            return bytes.count == items.count ? .data(bytes) : .list(items.map(\.asDecoded))
        case .fields(let fields): return .fields(fields.mapValues(\.asDecoded))
        default: return self
        }
    }
}
