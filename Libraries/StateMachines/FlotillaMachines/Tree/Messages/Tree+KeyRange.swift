import FlotillaWire
import NIOCore

extension Tree {
    /// A key of any bytes.
    public typealias Key = KeyValue.Key

    /// The keys from `start` on that are below `end`.
    @_documentation(visibility: internal)
    public struct KeyRange: WireCodable, Hashable {
        public var start: Key
        /// `nil` for no end.
        public var end: Key?

        public init(from start: Key, to end: Key?) { (self.start, self.end) = (start, end) }

        /// A single key.
        public init(_ key: Key) {
            var end = [UInt8](repeating: 0, count: key.bytes.count + 1)
            end.withUnsafeMutableBytes { end in key.bytes.withUnsafeBytes(end.copyMemory) }
            self.init(from: key, to: Key(end))
        }

        /// The keys that begin with some bytes.
        public init(prefix: [UInt8]) {
            let end = prefix.lastIndex { $0 < .max }.map { Key(prefix[..<$0] + [prefix[$0] + 1]) }
            self.init(from: Key(prefix), to: end)
        }

        public func contains(_ key: Key) -> Bool { start <= key && reaches(key) }

        /// Whether its end is above a key.
        func reaches(_ key: Key) -> Bool { end.map { key < $0 } ?? true }

        package var isSingleKey: Bool {
            end.map {
                $0.bytes.count == start.bytes.count + 1 && $0.bytes.last == 0 && $0.bytes.starts(with: start.bytes)
            } ?? false
        }

        var byteCount: Int { start.bytes.count + (isSingleKey ? 0 : end?.bytes.count ?? 0) }

        /// Moves the end to that of another range, if that is higher.
        mutating func extend(over other: KeyRange) {
            if let end, other.reaches(end) { self.end = other.end }
        }

        /// The same keys as sorted ranges that don't overlap.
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
