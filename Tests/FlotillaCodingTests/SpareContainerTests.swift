import FlotillaWire
import Foundation
import Testing

@testable import FlotillaCoding

/// Tests that reusing containers never mixes up two values.
@Suite struct SpareContainerTests {
    private enum Key: CodingKey { case number }

    /// Uses its containers again after the nested value has used containers of the same key type.
    private final class Chain: FlotillaCodable {
        enum CodingKeys: CodingKey { case next, number }

        let next: Chain?
        let number: Int

        init(_ number: Int, next: Chain? = nil) { (self.next, self.number) = (next, number) }

        var numbers: [Int] { [number] + (next?.numbers ?? []) }
    }

    @Test func `a recursive type gets a container for each level`() throws {
        for _ in 0..<2 {
            let written = bytes(of: Chain(1, next: Chain(2, next: Chain(3))))
            #expect(try CodedValue.read(Chain.self, from: written).numbers == [1, 2, 3])
        }
    }

    @Test func `a thread can use more key types than it keeps containers for`() async {
        // Each `Numbered` type has its own `CodingKeys` type.
        struct Numbered<Inner>: FlotillaCodable { let number: Int }
        @Sendable func roundTrips<Inner>(_: Inner.Type, _ count: Int) -> [Int?] {
            guard count > 0 else { return [] }
            let read = try? CodedValue.read(Numbered<Inner>.self, from: bytes(of: Numbered<Inner>(number: count)))
            return roundTrips(Numbered<Inner>.self, count - 1) + [read?.number]
        }
        // More types than the hash table has positions.
        let count = 2 * SpareContainers<EncodedMap>.countMax + 1
        // A thread of the pool would keep its full table for other tests.
        let numbers = await withCheckedContinuation { continuation in
            Thread.detachNewThread { continuation.resume(returning: roundTrips(Int.self, count)) }
        }
        #expect(numbers == Array(1...count))
    }

    @Test func `a retained decoding container does not read a later value`() throws {
        final class Kept: Codable {
            let container: KeyedDecodingContainer<Key>
            init(from decoder: any Decoder) throws { container = try decoder.container(keyedBy: Key.self) }
            func encode(to encoder: any Encoder) {}
        }
        struct Reader: Codable {
            @TaskLocal static var look: (@Sendable () -> Void)?
            init(from decoder: any Decoder) throws {
                try withExtendedLifetime(decoder.container(keyedBy: Key.self)) { Self.look?() }
            }
        }
        // The closure runs on this thread.
        nonisolated(unsafe) let kept = try CodedValue.read(Kept.self, from: bytes(of: ["number": 1]))
        _ = try Reader.$look.withValue({ #expect(!kept.container.contains(.number)) }) {
            try CodedValue.read(Reader.self, from: bytes(of: ["number": 2]))
        }
    }

    @Test func `a writer is reused unless a type has retained one of its containers`() throws {
        final class Keeper: Encodable {
            var container: KeyedEncodingContainer<Key>?
            func encode(to encoder: any Encoder) { container = encoder.container(keyedBy: Key.self) }
        }
        struct Plain: Encodable {
            func encode(to encoder: any Encoder) { _ = encoder.container(keyedBy: Key.self) }
        }
        struct WriterOf<Value: Encodable>: Encodable {
            let value: Value
            let found: (ValueWriter?) -> Void
            func encode(to encoder: any Encoder) throws {
                found((encoder as? ValueEncoder)?.writer)
                try value.encode(to: encoder)
            }
        }
        func writer(of value: some Encodable) throws -> ObjectIdentifier? {
            var writer: ObjectIdentifier?
            try CodedValue.write(WriterOf(value: value) { writer = $0.map(ObjectIdentifier.init) }) { _ in }
            return writer
        }
        let keeper = Keeper()
        let first = try writer(of: Plain())
        #expect(try writer(of: keeper) == first)
        #expect(try writer(of: Plain()) != first)
        withExtendedLifetime(keeper) {}
    }

    @Test func `a spare container does not retain a large writer`() throws {
        final class Large: Encodable {
            weak var writer: ValueWriter?
            func encode(to encoder: any Encoder) throws {
                writer = (encoder as? ValueEncoder)?.writer
                var container = encoder.container(keyedBy: Key.self)
                // The inner encoding ends while the container is in use.
                _ = bytes(of: 1)
                try container.encode(String(repeating: "x", count: 1 << 20), forKey: .number)
            }
        }
        let large = Large()
        try CodedValue.write(large) { _ in }
        #expect(large.writer == nil)
    }

    @Test func `every case of an enum is decoded correctly, however many cases the thread has seen`() throws {
        enum Many: FlotillaCodable, CaseIterable {
            case a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, ab, ba
        }
        for value in Many.allCases + Many.allCases.reversed() {
            #expect(try CodedValue.read(Many.self, from: bytes(of: value)) == value)
        }
        #expect(throws: WireError.self) { try CodedValue.read(Many.self, from: bytes(of: ["z": [String: Int]()])) }
    }
}
