import NIOCore

/// A distribution of measured values, such as durations.
@_documentation(visibility: internal)
public struct NamedHistogram: Equatable, Sendable, WireCodable {
    /// The metric's name in snake case, ending with the unit.
    public var name: String
    /// The inclusive upper bound of each bucket, in ascending order. An additional bucket counts all larger values.
    public var bounds: [UInt64]
    /// The number of values in each bucket, including the bucket above the last bound. The counts are not cumulative.
    public var counts: [UInt64]
    /// The sum of all values.
    public var sum: UInt64

    private static let boundsMax = 256

    /// Creates an empty histogram. The bounds must be strictly ascending.
    public init(_ name: String, bounds: [UInt64]) {
        self.name = name
        self.bounds = bounds
        counts = Array(repeating: 0, count: bounds.count + 1)
        sum = 0
    }

    /// Records `count` occurrences of `value`.
    public mutating func record(_ value: UInt64, count: UInt64 = 1) {
        var (low, high) = (0, bounds.count)
        while low < high {
            let middle = (low + high) / 2
            if bounds[middle] < value { low = middle + 1 } else { high = middle }
        }
        counts[low] &+= count
        sum &+= value &* count
    }

    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeTruncatedText(name)
        buffer.writeList(bounds) { $0.writeLittle($1) }
        buffer.writeList(counts) { $0.writeLittle($1) }
        buffer.writeLittle(sum)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        func number(_ reader: inout WireReader) throws(WireError) -> UInt64 { try reader.integer() }
        name = try reader.string()
        bounds = try reader.list(limit: Self.boundsMax, number)
        counts = try reader.list(limit: Self.boundsMax + 1, number)
        sum = try reader.integer()
        guard counts.count == bounds.count + 1, zip(bounds, bounds.dropFirst()).allSatisfy({ $0 < $1 }) else {
            throw WireError(.malformed, "histogram \(name) has \(counts.count) counts for \(bounds.count) bounds")
        }
    }
}
