import FlotillaWire
import NIOCore

extension Tree {
    /// A key that consists of arbitrary bytes.
    public typealias Key = KeyValue.Key

    /// A half-open range of keys, which includes `start` and excludes `end`.
    @_documentation(visibility: internal)
    public struct KeyRange: WireCodable, Hashable {
        /// The inclusive lower bound.
        public var start: Key
        /// The exclusive upper bound, or `nil` if the range has no upper bound.
        public var end: Key?

        /// Creates a range from an inclusive lower bound and an optional exclusive upper bound.
        public init(from start: Key, to end: Key?) { (self.start, self.end) = (start, end) }

        /// Creates a range that contains only `key`.
        public init(_ key: Key) {
            var end = [UInt8](repeating: 0, count: key.bytes.count + 1)
            end.withUnsafeMutableBytes { end in key.bytes.withUnsafeBytes(end.copyMemory) }
            self.init(from: key, to: Key(end))
        }

        /// Creates the range of all keys that begin with `prefix`.
        public init(prefix: [UInt8]) {
            let end = prefix.lastIndex { $0 < .max }.map { Key(prefix[..<$0] + [prefix[$0] + 1]) }
            self.init(from: Key(prefix), to: end)
        }

        /// Returns whether `key` is in the range.
        public func contains(_ key: Key) -> Bool { start <= key && reaches(key) }

        /// Returns whether `key` is less than the range's upper bound.
        func reaches(_ key: Key) -> Bool { end.map { key < $0 } ?? true }

        package var isSingleKey: Bool {
            end.map {
                $0.bytes.count == start.bytes.count + 1 && $0.bytes.last == 0 && $0.bytes.starts(with: start.bytes)
            } ?? false
        }

        var byteCount: Int { start.bytes.count + (isSingleKey ? 0 : end?.bytes.count ?? 0) }

        /// Extends the upper bound to the upper bound of `other`, if `other` ends later.
        mutating func extend(over other: KeyRange) {
            if let end, other.reaches(end) { self.end = other.end }
        }

        /// Merges `ranges` into sorted, non-overlapping ranges that contain the same keys.
        static func union(of ranges: [KeyRange]) -> [KeyRange] {
            var union: [KeyRange] = []
            for range in ranges.sorted(by: { $0.start < $1.start }) where range.reaches(range.start) {
                if union.last?.reaches(range.start) == true {
                    union[union.count - 1].extend(over: range)
                } else {
                    union.append(range)
                }
            }
            return union
        }

        public func encode(into buffer: inout ByteBuffer) {
            buffer.write(treeKey: start)
            if isSingleKey { buffer.write(tag: 2) } else { buffer.write(optionalKey: end) }
        }

        public init(from reader: inout WireReader) throws(WireError) {
            let start = try reader.treeKey()
            switch try reader.tag() {
            case 0: self.init(from: start, to: nil)
            case 1: self.init(from: start, to: try reader.treeKey())
            case 2: self.init(start)
            case let tag: throw WireError(unknown: Self.self, tag)
            }
        }
    }
}
