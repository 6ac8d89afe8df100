/// The position of an entry in a cluster's Raft log.
///
/// The first entry has index 1. Index 0 is the position before the first entry.
public struct LogIndex: Hashable, Comparable, Sendable, CustomStringConvertible, ExpressibleByIntegerLiteral {
    /// The index as an integer.
    public var rawValue: UInt64
    /// Creates an index from an integer.
    @inlinable public init(_ rawValue: UInt64) { self.rawValue = rawValue }
    @inlinable public init(integerLiteral value: UInt64) { rawValue = value }
    /// The position before the first entry.
    @inlinable public static var zero: LogIndex { LogIndex(0) }
    /// The following index.
    @inlinable public var next: LogIndex { LogIndex(rawValue + 1) }
    /// The preceding index. Accessing this property on ``zero`` traps.
    @inlinable public var previous: LogIndex { LogIndex(rawValue - 1) }
    @inlinable public static func < (left: LogIndex, right: LogIndex) -> Bool { left.rawValue < right.rawValue }
    /// Returns the index that is `count` entries after `left`. The count must not be negative.
    @inlinable public static func + (left: LogIndex, count: Int) -> LogIndex {
        LogIndex(left.rawValue + UInt64(count))
    }
    /// Returns the distance from `right` to `left`, which is negative if `left` is the lower index.
    @inlinable public static func - (left: LogIndex, right: LogIndex) -> Int {
        Int(truncatingIfNeeded: left.rawValue &- right.rawValue)
    }
    public var description: String { String(rawValue) }
}

/// A Raft term, which is a period in which a cluster has at most one leader.
///
/// Each election starts a term with a higher number (Ongaro and Ousterhout 2014, section 5.1).
public struct Term: Hashable, Comparable, Sendable, CustomStringConvertible, ExpressibleByIntegerLiteral {
    /// The term as an integer.
    public var rawValue: UInt64
    /// Creates a term from an integer.
    @inlinable public init(_ rawValue: UInt64) { self.rawValue = rawValue }
    @inlinable public init(integerLiteral value: UInt64) { rawValue = value }
    /// The term before the first election.
    @inlinable public static var zero: Term { Term(0) }
    /// The following term.
    @inlinable public var next: Term { Term(rawValue + 1) }
    @inlinable public static func < (left: Term, right: Term) -> Bool { left.rawValue < right.rawValue }
    public var description: String { String(rawValue) }
}

/// The number of times that a node has started on its data directory.
///
/// A starting node makes the new number durable before it sends any message.
@_documentation(visibility: internal)
public struct Incarnation: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The incarnation as an integer.
    public var rawValue: UInt64
    /// Creates an incarnation from an integer.
    @inlinable public init(_ rawValue: UInt64) { self.rawValue = rawValue }
    @inlinable public static func < (left: Incarnation, right: Incarnation) -> Bool { left.rawValue < right.rawValue }
    public var description: String { String(rawValue) }
}

/// The number of times that a member has truncated its Raft log since the member started.
///
/// A durability notification from an earlier epoch may refer to entries that have since been truncated.
@usableFromInline
package struct LogEpoch: Hashable, Comparable, Sendable {
    @usableFromInline package var rawValue: UInt32
    @inlinable package init(_ rawValue: UInt32) { self.rawValue = rawValue }
    @inlinable package static var zero: LogEpoch { LogEpoch(0) }
    @inlinable package var next: LogEpoch { LogEpoch(rawValue + 1) }
    @inlinable package static func < (left: LogEpoch, right: LogEpoch) -> Bool { left.rawValue < right.rawValue }
}

/// The version number that the author of a state machine assigns to its code.
public struct MachineVersion: Hashable, Comparable, Sendable, CustomStringConvertible, ExpressibleByIntegerLiteral {
    /// The version as an integer.
    public var rawValue: UInt32
    /// Creates a version from an integer.
    @inlinable public init(_ rawValue: UInt32) { self.rawValue = rawValue }
    @inlinable public init(integerLiteral value: UInt32) { rawValue = value }
    @inlinable public static func < (left: MachineVersion, right: MachineVersion) -> Bool {
        left.rawValue < right.rawValue
    }
    public var description: String { String(rawValue) }
}

/// A member's current term and its vote in that term (Raft's persistent state). Both must be durable before the member
/// acts on them.
@usableFromInline
package struct HardState: Hashable, Sendable {
    /// The latest term that the member has seen.
    @usableFromInline package var term: Term
    /// The member that received this member's vote in `term`, or `nil` if this member has not voted.
    package var vote: ServerUID?
    package init(term: Term, vote: ServerUID?) {
        self.term = term
        self.vote = vote
    }
    /// The state of a new member.
    package static let initial = HardState(term: .zero, vote: nil)
}
