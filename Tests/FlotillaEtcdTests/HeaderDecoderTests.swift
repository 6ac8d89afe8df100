import NIOCore
import NIOHPACK
import Testing

@testable import FlotillaEtcd

struct HeaderDecoderTests {
    private var decoder = HeaderDecoder()

    private mutating func decode(_ bytes: [UInt8]) throws -> RequestHeaders {
        try decoder.decode(ByteBuffer(bytes: bytes))
    }

    /// A literal field with a name and a value of one character each.
    private static func literal(_ first: UInt8, _ name: Unicode.Scalar, _ value: Unicode.Scalar) -> [UInt8] {
        [first, 1, UInt8(ascii: name), 1, UInt8(ascii: value)]
    }

    /// A reference to the newest field of the dynamic table.
    private static let newest: [UInt8] = [0x80 | 62]

    @Test mutating func `a repeated block that leaves the table unchanged is decoded once`() throws {
        // The lengths and the index need more than one byte, and the values look like fields that change the table.
        let long = [0x1f, 0x10, 0x7f, 3] + [UInt8](repeating: 0x41, count: 130)
        let block = [0x83] + Self.literal(0, "a", "A") + long
        let first = try decode(block)
        #expect(first.all.map(\.name) == [":method", "a", "content-type"])
        #expect(try decode(block) === first)
    }

    @Test mutating func `a repeated block that adds a field adds it each time`() throws {
        let block = Self.literal(0x10, "a", "1") + Self.literal(0x40, "b", "2")
        for _ in 0..<2 { _ = try decode(block) }
        let indexed: [UInt8] = [0x80 | 62, 0x80 | 63]
        #expect(try decode(indexed).all == ["b": "2", "b": "2"])
    }

    @Test mutating func `the same bytes are decoded again after the table has changed`() throws {
        _ = try decode(Self.literal(0x40, "a", "1"))
        #expect(try decode(Self.newest).all == ["a": "1"])
        _ = try decode(Self.literal(0x40, "a", "2"))
        #expect(try decode(Self.newest).all == ["a": "2"])
    }

    @Test(arguments: [0, 1]) mutating func `large headers are not remembered`(example: Int) throws {
        let block = [
            [0x04, 0x7f, 0xff, 3] + [UInt8](repeating: 0x61, count: 638), [UInt8](repeating: 0x83, count: 100),
        ]
        let first = try decode(block[example])
        #expect(try decode(block[example]) !== first)
    }
}
