import NIOCore

/// A random 128-bit ID, written as 32 hexadecimal digits.
///
/// Each node, cluster and member has a name that users choose, and an ID that is generated once and never reused. Code
/// that protects data compares IDs, so it never confuses a node, cluster or member with a predecessor of the same name.
@_documentation(visibility: internal)
public protocol UniqueIdentifier: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The upper 64 bits.
    var high: UInt64 { get }
    /// The lower 64 bits.
    var low: UInt64 { get }
    /// Creates an ID from its upper and lower 64 bits.
    init(high: UInt64, low: UInt64)
}

extension UniqueIdentifier {
    /// Generates a random ID.
    @inlinable
    public static func random(using generator: inout some RandomNumberGenerator) -> Self {
        Self(high: generator.next(), low: generator.next())
    }

    /// The all-zero ID, which represents a missing ID on the wire. The chance of generating this value is negligible.
    @inlinable
    public static var none: Self { Self(high: 0, low: 0) }

    /// Parses an ID, or returns `nil` if `text` does not consist of exactly 32 hexadecimal digits.
    public init?(_ text: some StringProtocol) {
        let digits = Array(text.utf8)
        guard digits.count == 32,
            let high = UInt64(String(decoding: digits[..<16], as: UTF8.self), radix: 16),
            let low = UInt64(String(decoding: digits[16...], as: UTF8.self), radix: 16),
            digits.allSatisfy({ $0 != UInt8(ascii: "+") && $0 != UInt8(ascii: "-") })
        else { return nil }
        self.init(high: high, low: low)
    }

    public var description: String { Self.hexadecimal(high) + Self.hexadecimal(low) }

    private static func hexadecimal(_ word: UInt64) -> String {
        let digits = String(word, radix: 16)
        return String(repeating: "0", count: 16 - digits.count) + digits
    }

    @inlinable
    public static func < (left: Self, right: Self) -> Bool {
        left.high != right.high ? left.high < right.high : left.low < right.low
    }
}

/// The unique 128-bit ID of a data directory, and of the node that runs on the directory.
///
/// The ID is generated when the directory is created. A node that restarts with an empty directory gets a new ID.
public struct NodeID: UniqueIdentifier {
    /// The upper 64 bits.
    public let high: UInt64
    /// The lower 64 bits.
    public let low: UInt64
    /// Creates an ID from its upper and lower 64 bits.
    @inlinable
    public init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }
}

/// The unique 128-bit ID of a cluster.
///
/// A cluster that is deleted and then created again with the same name gets a new ID.
public struct ClusterID: UniqueIdentifier {
    /// The upper 64 bits.
    public let high: UInt64
    /// The lower 64 bits.
    public let low: UInt64
    /// Creates an ID from its upper and lower 64 bits.
    @inlinable
    public init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }
}

/// The unique 128-bit ID of a cluster's member and its stored data.
///
/// A member that replaces another member gets a new ID, even if both members have the same ``ServerID``.
public struct ServerUID: UniqueIdentifier {
    /// The upper 64 bits.
    public let high: UInt64
    /// The lower 64 bits.
    public let low: UInt64
    /// Creates an ID from its upper and lower 64 bits.
    @inlinable
    public init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }
}
