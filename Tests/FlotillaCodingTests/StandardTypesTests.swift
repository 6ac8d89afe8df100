import FlotillaFoundation
import FlotillaWire
import Foundation
import NIOCore
import Testing

/// Tests standard library and Foundation types as commands, replies and queries.
@Suite struct StandardTypesTests {
    private struct Box<Value: Codable & Sendable & Equatable>: FlotillaCodable, Equatable { var value: Value }

    /// Checks that `value` round-trips, and that its top-level encoding equals its encoding as a field.
    private func check<Value: FlotillaCodable & Equatable>(_ value: Value) throws {
        #expect(try readStrictly(from: bytes(of: value)) == value)
        #expect(bytes(of: Box(value: value)).suffix(from: 10) == bytes(of: value).dropFirst(mark.count))
    }

    @Test func `Data, Date and UUID round-trip as top-level values`() throws {
        try check(Data([1, 200]))
        try check(Data())
        try check(Date(timeIntervalSince1970: 1_700_000_000.123))
        try check(UUID())
        try check([UUID(): Date.distantPast])
    }

    @Test func `Data can also be decoded from a list of integers`() throws {
        #expect(try readStrictly(from: bytes(of: [1, 200])) == Data([1, 200]))
    }

    /// Decoding `Data` one byte at a time would be seventy times slower.
    @Test func `Data is decoded about as fast as a byte array`() throws {
        let written = bytes(of: [UInt8](repeating: 200, count: 8_000_000))
        func best(_ type: (some FlotillaCodable).Type) throws -> Duration? {
            try (0..<5).map { _ in try ContinuousClock().measure { _ = try read(type, from: written) } }.min()
        }
        #expect(try #require(try best(Data.self)) < #require(try best([UInt8].self)) * 10)
    }

    private struct Patch: FlotillaCodable, Equatable { var nickname: String?? }

    @Test(arguments: [nil, .some(nil), "Ann"] as [String??]) func `a doubly optional field round-trips`(
        nickname: String??
    ) throws {
        #expect(try readStrictly(from: bytes(of: Patch(nickname: nickname))) == Patch(nickname: nickname))
    }

    @Test func `a doubly optional null in a command from an earlier release still decodes as nil`() throws {
        var reader = WireReader(ByteBuffer(bytes: mark + bytes(inHexadecimal: "a1 686e69636b6e616d65 f6")))
        reader.rules = .unchecked
        #expect(try Patch(strictlyFrom: &reader) == Patch(nickname: nil))
    }

    @Test func `null in a plain optional field decodes as nil`() throws {
        struct Note: FlotillaCodable, Equatable { var day: Date? }
        #expect(try readStrictly(from: bytes(of: ["day": Int?.none])) == Note())
    }
}
