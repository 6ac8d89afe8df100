import FlotillaCoding
import FlotillaConsensus
import Foundation
import Testing

/// Tests that values round-trip, and that equal values have identical encodings.
@Suite struct SameBytesTests {
    @Test(arguments: 1...50 as ClosedRange<UInt64>) func `random values round-trip to identical bytes`(
        seed: UInt64
    ) throws {
        var random = SplitMix64(seed: seed)
        for _ in 0..<20 {
            let value = random.everything()
            let written = bytes(of: value)
            let found = try readStrictly(Everything.self, from: written)
            #expect(found == value)
            #expect(bytes(of: found) == written)
        }
    }

    /// The iteration order of a set or a dictionary depends on its capacity and on the insertion order.
    @Test func `equal sets and dictionaries have the same encoding regardless of iteration order`() {
        let numbers = Array(0..<200)
        var set = Set<Int>(minimumCapacity: 5_000)
        var table = [Everything.Direction: Int](minimumCapacity: 500)
        for number in numbers.reversed() { set.insert(number) }
        for direction in Everything.Direction.allCases.reversed() { table[direction] = 1 }
        let same = Dictionary(uniqueKeysWithValues: Everything.Direction.allCases.map { ($0, 1) })
        #expect(Array(set) != Array(Set(numbers)), "the test shows nothing where both have the same order")
        #expect(bytes(of: set) == bytes(of: Set(numbers)))
        #expect(bytes(of: Tables(table: table)) == bytes(of: Tables(table: same)))
        #expect(bytes(of: [set]) == bytes(of: [Set(numbers)]))
    }

    private struct Tags: FlotillaCodable, Equatable {
        var all: Set<Int>
        init(_ all: Set<Int>) { self.all = all }
        init(from decoder: any Decoder) throws { all = try Set(from: decoder) }
        func encode(to encoder: any Encoder) throws { try all.encode(to: encoder) }
    }

    private struct Prices: FlotillaCodable {
        var all: [Double: Int]
        func encode(to encoder: any Encoder) throws { try all.encode(to: encoder) }
    }

    @Test func `a wrapper has the same encoding as the set or dictionary that it wraps`() throws {
        let tags = Tags(Set(0..<200))
        let prices = Prices(all: Dictionary(uniqueKeysWithValues: (0..<200).map { (Double($0), $0) }))
        #expect(bytes(of: tags) == bytes(of: tags.all))
        #expect(bytes(of: prices) == bytes(of: prices.all))
        // An unsorted list must still decode, because earlier releases encoded a wrapped set in any order.
        #expect(try readStrictly(from: bytes(of: [3, 1, 2])) == Tags([1, 2, 3]))
        #expect(try JSONDecoder().decode(Tags.self, from: JSONEncoder().encode(tags)) == tags)
    }

    private struct Tables: FlotillaCodable { var table: [Everything.Direction: Int] }

    @Test func `fields are sorted by the length of their names, and then by their bytes`() {
        struct Fields: FlotillaCodable {
            var long = 1
            var c = 2
            var b = 3
            var aa = 4
        }
        let expected = "a4 6162 03 6163 02 626161 04 646c6f6e67 01"
        #expect(bytes(of: Fields()) == mark + bytes(inHexadecimal: expected))
    }

    @Test func `Data and byte arrays are both encoded as a compact byte string`() throws {
        struct Parcel: FlotillaCodable, Equatable { var data: Data }
        let parcel = Parcel(data: Data([1, 2, 200]))
        let expected = mark + bytes(inHexadecimal: "a1 6464617461 430102c8")
        #expect(bytes(of: parcel) == expected)
        #expect(try read(from: expected) == parcel)
        #expect(bytes(of: ["data": [1, 2, 200] as [UInt8]]) == expected)
        #expect(try read([String: [UInt8]].self, from: expected) == ["data": [1, 2, 200]])
        #expect(try read(Parcel.self, from: bytes(of: Parcel(data: Data()))) == Parcel(data: Data()))
    }

    @Test func `a nil field is omitted, and nil in a collection is encoded as null`() throws {
        struct Ticket: FlotillaCodable, Equatable {
            var seat: String
            var note: String?
        }
        let ticket = Ticket(seat: "A1")
        #expect(bytes(of: ticket) == mark + bytes(inHexadecimal: "a1 6473656174 624131"))
        #expect(try readStrictly(from: bytes(of: ticket)) == ticket)
        #expect(bytes(of: [1, nil]) == mark + [0x82, 0x01, 0xf6])
        #expect(bytes(of: ["a": Int?.none]) == mark + bytes(inHexadecimal: "a1 6161 f6"))
    }

    @Test func `Foundation types round-trip deterministically, also in sets and as dictionary keys`() throws {
        struct Diary: FlotillaCodable, Equatable {
            var begun: Date
            var days: Set<Date>
            var notes: [Date: String]
            var id: UUID
            var page: URL?
            var price: Decimal
        }
        let days = (0..<40).map { Date(timeIntervalSinceReferenceDate: Double($0) * 86_400.25) }
        let diary = Diary(
            begun: days[3], days: Set(days), notes: Dictionary(uniqueKeysWithValues: days.map { ($0, "\($0)") }),
            id: UUID(), page: URL(string: "https://example.org/a"), price: 12.95)
        var same = diary
        same.days = Set(minimumCapacity: 1_000)
        same.notes = Dictionary(minimumCapacity: 1_000)
        for day in days.reversed() {
            same.days.insert(day)
            same.notes[day] = diary.notes[day]
        }
        #expect(bytes(of: same) == bytes(of: diary))
        #expect(try readStrictly(from: bytes(of: diary)) == diary)
        struct Day: FlotillaCodable { var day = Date(timeIntervalSinceReferenceDate: 0.5) }
        #expect(bytes(of: Day()) == mark + bytes(inHexadecimal: "a1 63646179 f93800"))
    }
}
