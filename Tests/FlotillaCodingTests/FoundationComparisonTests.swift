import FlotillaCoding
import FlotillaConsensus
import Foundation
import TestSupport
import Testing

/// Makes the same random container calls, including calls that fail, on Flotilla's coder and on Foundation's JSON coder.
///
/// Floating-point numbers are left out, because JSON does not tell them from integers. Foundation's encoder reports wrong
/// paths in nested containers, so the paths of Flotilla's encoder are compared with those that the calls imply.
@Suite struct FoundationComparisonTests {
    /// The random choices of a run, and what the coder has answered.
    private final class Run: @unchecked Sendable {
        // Only the thread of one test uses a run.
        @TaskLocal static var current = Run(seed: 0)

        private var random: SplitMix64
        private(set) var lines: [String] = []
        private var budget = 40
        var firstChoices: [[String]: Int] = [:]
        private let checksEncoderPaths: Bool

        init(seed: UInt64, checksEncoderPaths: Bool = false) {
            random = SplitMix64(seed: seed)
            self.checksEncoderPaths = checksEncoderPaths
        }

        func pick(_ count: Int) -> Int { Int(random.next() % UInt64(count)) }

        func key() -> Key {
            Key(stringValue: ["a", "b", "7", "super", "é", String(repeating: "long", count: 7)][pick(6)])
        }

        /// Returns the number of calls to make on a container.
        func calls() -> Int {
            let count = min(budget, pick(6))
            budget -= count
            return count
        }

        func refill() { budget = 80 }

        func note(_ path: [any CodingKey]) { lines.append(path.map(\.stringValue).joined(separator: "/")) }

        func check(_ path: [any CodingKey], is expected: [String]) {
            if checksEncoderPaths, path.map(\.stringValue) != expected { lines.append("\(path) is not \(expected)") }
        }

        func note(_ call: String, _ body: () throws -> Any) {
            do { lines.append("\(call): \(try body())") } catch {
                lines.append("\(call) throws \(Self.kind(of: error))")
            }
        }

        private static func kind(of error: any Error) -> String {
            switch error {
            case DecodingError.typeMismatch: "typeMismatch"
            case DecodingError.valueNotFound: "valueNotFound"
            case DecodingError.keyNotFound(let key, _): "keyNotFound \(key.stringValue)"
            case is Refusal: "refusal"
            // Foundation reports a number that does not fit by an internal error, until decoding ends.
            default: "dataCorrupted"
            }
        }
    }

    private struct Key: CodingKey {
        let stringValue: String
        var intValue: Int? { nil }
        init(stringValue: String) { self.stringValue = stringValue }
        init?(intValue: Int) { nil }
    }

    private struct Refusal: Error {}

    private struct Pair: Codable {
        var a: Int
        var b: Int?
    }

    /// Encodes and decodes whatever the current run chooses.
    private struct Anything: FlotillaCodable {
        var path: [String] = []
        var mayThrow = true

        init(at path: [String], mayThrow: Bool = true) { (self.path, self.mayThrow) = (path, mayThrow) }

        func encode(to encoder: any Encoder) throws {
            let run = Run.current
            run.check(encoder.codingPath, is: path)
            // Foundation keeps the container of a value that throws later, and uses it for the next value.
            if mayThrow, run.pick(8) == 0 { throw Refusal() }
            switch run.pick(mayThrow ? 4 : 2) {
            case 0: Self.fill(encoder.container(keyedBy: Key.self), at: path)
            case 1: Self.fill(encoder.unkeyedContainer(), at: path)
            default:
                var single = encoder.singleValueContainer()
                run.check(single.codingPath, is: path)
                if run.pick(4) == 0 { try single.encodeNil() } else { try single.encode(Self.value(at: path)) }
            }
        }

        private static func value(at path: [String]) -> any Encodable {
            let values: [any Encodable] = [
                true, 5, -300, "text", [UInt8]([1, 200]), [1, 2], Anything(at: path), Anything(at: path),
            ]
            return values[Run.current.pick(values.count)]
        }

        private static func fill(_ container: KeyedEncodingContainer<Key>, at path: [String]) {
            var (fields, run) = (container, Run.current)
            run.check(fields.codingPath, is: path)
            for _ in 0..<run.calls() {
                let (key, choice) = (run.key(), run.pick(6))
                let inner = path + [key.stringValue]
                // Foundation traps if a key gets a nested container after another kind of value.
                let firstChoice = run.firstChoices[inner] ?? choice
                run.firstChoices[inner] = firstChoice
                switch firstChoice {
                case 0: fill(fields.nestedContainer(keyedBy: Key.self, forKey: key), at: inner)
                case 1: fill(fields.nestedUnkeyedContainer(forKey: key), at: inner)
                case 2:
                    run.note("super") {
                        try Anything(at: inner, mayThrow: false).encode(to: fields.superEncoder(forKey: key))
                    }
                case _ where choice == 0: run.note("nil") { try fields.encodeNil(forKey: key) }
                default: run.note("encode") { try fields.encode(value(at: inner), forKey: key) }
                }
            }
        }

        private static func fill(_ container: any UnkeyedEncodingContainer, at path: [String]) {
            var (list, run) = (container, Run.current)
            run.check(list.codingPath, is: path)
            for _ in 0..<run.calls() {
                let inner = path + ["Index \(list.count)"]
                switch run.pick(7) {
                case 0: fill(list.nestedContainer(keyedBy: Key.self), at: inner)
                case 1: fill(list.nestedUnkeyedContainer(), at: inner)
                case 2: run.note("super") { try Anything(at: inner, mayThrow: false).encode(to: list.superEncoder()) }
                case 3: run.note("nil") { try list.encodeNil() }
                default: run.note("encode") { try list.encode(value(at: inner)) }
                }
                run.note("count") { list.count }
            }
        }

        init(from decoder: any Decoder) throws {
            let run = Run.current
            run.note(decoder.codingPath)
            run.note("fields") { Self.read(try decoder.container(keyedBy: Key.self)) }
            run.note("list") { Self.read(try decoder.unkeyedContainer()) }
            let single = try decoder.singleValueContainer()
            run.note("isNil") { single.decodeNil() }
            run.note("single") { try single.decode(Self.type(mayNest: false)) }
            if decoder.codingPath.count > 0, run.pick(8) == 0 { throw Refusal() }
        }

        private static func type(mayNest: Bool = true) -> any Decodable.Type {
            // `Bool` is optional here, because Foundation reports a null in its place as `typeMismatch`.
            let types: [any Decodable.Type] = [
                Bool?.self, Int.self, Int8.self, UInt64.self, String.self, Int?.self, [Int].self, [UInt8].self,
                Pair.self, Anything.self, Anything.self, Anything.self,
            ]
            return types[Run.current.pick(types.count - (mayNest ? 0 : 3))]
        }

        private static func read(_ fields: KeyedDecodingContainer<Key>) {
            let run = Run.current
            run.note(fields.codingPath)
            let keys = fields.allKeys.sorted { $0.stringValue < $1.stringValue }
            run.note("keys") { keys.map(\.stringValue) }
            for _ in 0..<run.calls() {
                let key = keys.isEmpty || run.pick(4) == 0 ? run.key() : keys[run.pick(keys.count)]
                func optional(_ type: (some Decodable).Type) throws -> Any? {
                    try fields.decodeIfPresent(type, forKey: key)
                }
                switch run.pick(9) {
                case 0: run.note("contains") { fields.contains(key) }
                case 1: run.note("isNil") { try fields.decodeNil(forKey: key) }
                case 2: run.note("fields") { read(try fields.nestedContainer(keyedBy: Key.self, forKey: key)) }
                case 3: run.note("list") { read(try fields.nestedUnkeyedContainer(forKey: key)) }
                // For an absent key, Foundation does not throw `keyNotFound`, although its documentation says so.
                case 4 where fields.contains(key):
                    run.note("super") { try Anything(from: fields.superDecoder(forKey: key)) }
                case 5:
                    run.note("optional") { try (run.pick(2) == 0 ? optional(Int.self) : optional(String.self)) as Any }
                default: let wanted = type(); run.note("decode \(wanted)") { try fields.decode(wanted, forKey: key) }
                }
            }
        }

        private static func read(_ container: any UnkeyedDecodingContainer) {
            var (list, run) = (container, Run.current)
            run.note(list.codingPath)
            for _ in 0..<run.calls() {
                switch run.pick(8) {
                case 0: run.note("isNil") { try list.decodeNil() }
                case 1: run.note("fields") { read(try list.nestedContainer(keyedBy: Key.self)) }
                case 2: run.note("list") { read(try list.nestedUnkeyedContainer()) }
                case 3: run.note("super") { try Anything(from: list.superDecoder()) }
                case 4: run.note("optional") { try list.decodeIfPresent(Int.self) as Any }
                default: let wanted = type(); run.note("decode \(wanted)") { try list.decode(wanted) }
                }
                // Foundation's index can pass the end of the list.
                run.note("position") { (min(list.currentIndex, list.count ?? .max), list.count as Any, list.isAtEnd) }
            }
        }
    }

    private func lines(of run: Run, _ roundTrip: (Anything, _ between: () -> Void) throws -> Void) throws -> [String] {
        try Run.$current.withValue(run) { try roundTrip(Anything(at: [], mayThrow: false), run.refill) }
        return run.lines
    }

    /// `FLOTILLA_TEST_SECONDS` continues the search with further seeds for that time.
    @Test func `both coders return the same values, paths and kinds of errors`() throws {
        let seconds = ProcessInfo.processInfo.environment["FLOTILLA_TEST_SECONDS"].flatMap(Int.init) ?? 0
        let (end, last) = (ContinuousClock.now + .seconds(seconds), seeds(quick: 1_500, full: 50_000).upperBound)
        for seed in (UInt64(1)...).lazy.prefix(while: { $0 <= last || ContinuousClock.now < end }) {
            let own = try lines(of: Run(seed: seed, checksEncoderPaths: true)) { value, between in
                let encoded = bytes(of: value)
                between()
                _ = try read(Anything.self, from: encoded)
            }
            let json = try lines(of: Run(seed: seed)) { value, between in
                let encoded = try JSONEncoder().encode(value)
                between()
                _ = try JSONDecoder().decode(Anything.self, from: encoded)
            }
            guard own != json else { continue }
            let same = zip(own, json).prefix { $0 == $1 }.count
            let (before, shown) = (own.prefix(same).suffix(6), same..<same + 1)
            Issue.record(
                "seed \(seed): after \(before), \(own[shown.clamped(to: own.indices)]) against \(json[shown.clamped(to: json.indices)])"
            )
            return
        }
    }
}
