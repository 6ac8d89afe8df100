import FlotillaCoding
import FlotillaConsensus
import FlotillaMachine

/// A test value that contains most kinds of types that a state machine can store.
struct Everything: FlotillaCodable, Equatable {
    enum Direction: String, Codable, CaseIterable {
        case north
        case east
        case south
        case west
    }

    enum Choice: Codable, Equatable, Sendable {
        case nothing
        case number(Int)
        case pair(String, by: String?)
        indirect case again(Choice)
    }

    struct Part: Codable, Equatable {
        var name: String
        var until: LeaderTime
        var weight: Float
        var isNew: Bool
    }

    var truth: Bool
    var small: Int8
    var whole: Int
    var large: UInt64
    var fraction: Double
    var text: String
    var data: [UInt8]
    var maybe: Int?
    var names: Set<String>
    var parts: [Part]
    var table: [String: Part]
    var numbers: [Int: [Int]]
    var places: [Direction: Choice]
    var choice: Choice
}

extension SplitMix64 {
    private mutating func number() -> Int {
        let size = UInt64.random(in: 0..<64, using: &self)
        let number = Int(truncatingIfNeeded: next() >> size)
        return Bool.random(using: &self) ? number : ~number
    }

    private mutating func text() -> String {
        let letters = ["a", "Z", "0", " ", "ü", "水", "🙂", "\u{0}"]
        var text = ""
        for _ in 0..<Int.random(in: 0...30, using: &self) { text += letters[Int(next() % 8)] }
        return text
    }

    private mutating func part() -> Everything.Part {
        Everything.Part(
            name: text(), until: LeaderTime(nanosecondsSince1970: next()), weight: Float(number()),
            isNew: Bool.random(using: &self))
    }

    private mutating func choice() -> Everything.Choice {
        switch next() % 4 {
        case 0: .nothing
        case 1: .number(number())
        case 2: .pair(text(), by: Bool.random(using: &self) ? text() : nil)
        default: .again(choice())
        }
    }

    private mutating func list<Element>(_ count: Int, _ element: (inout SplitMix64) -> Element) -> [Element] {
        var list: [Element] = []
        for _ in 0..<count { list.append(element(&self)) }
        return list
    }

    /// Returns a random value whose collections have 0, 1, 5 or 40 elements. A count of 40 needs an extra byte in CBOR.
    mutating func everything() -> Everything {
        let count = [0, 1, 5, 40][Int(next() % 4)]
        var table: [String: Everything.Part] = [:]
        var numbers: [Int: [Int]] = [:]
        var places: [Everything.Direction: Everything.Choice] = [:]
        for _ in 0..<count {
            table[text()] = part()
            numbers[number()] = [number(), number()]
        }
        for direction in Everything.Direction.allCases.prefix(count) { places[direction] = choice() }
        let data = list(count) { UInt8(truncatingIfNeeded: $0.next()) }
        let names = Set(list(count) { $0.text() })
        let parts = list(count) { $0.part() }
        return Everything(
            truth: Bool.random(using: &self), small: Int8(truncatingIfNeeded: next()), whole: number(), large: next(),
            fraction: Double(number()) / 8, text: text(), data: data, maybe: Bool.random(using: &self) ? number() : nil,
            names: names, parts: parts, table: table, numbers: numbers, places: places, choice: choice())
    }
}
