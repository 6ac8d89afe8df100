/// A position in a cluster's log. The first entry has index 1; 0 is the position before it.
public struct LogIndex: Hashable, Comparable, Sendable, CustomStringConvertible, ExpressibleByIntegerLiteral {
    public var rawValue: UInt64
    @inlinable public init(_ rawValue: UInt64) { self.rawValue = rawValue }
    @inlinable public init(integerLiteral value: UInt64) { rawValue = value }
    /// The position before the first entry.
    @inlinable public static var zero: LogIndex { LogIndex(0) }
    @inlinable public var next: LogIndex { LogIndex(rawValue + 1) }
    /// The index before this one. Must not be called on `zero`.
    @inlinable public var previous: LogIndex { LogIndex(rawValue - 1) }
    @inlinable public static func < (left: LogIndex, right: LogIndex) -> Bool { left.rawValue < right.rawValue }
    @inlinable public static func + (left: LogIndex, count: Int) -> LogIndex {
        LogIndex(left.rawValue + UInt64(count))
    }
    /// How many places `left` is after `right`; negative if it is before.
    @inlinable public static func - (left: LogIndex, right: LogIndex) -> Int {
        Int(truncatingIfNeeded: left.rawValue &- right.rawValue)
    }
    public var description: String { String(rawValue) }
}

/// A term of Raft. Terms are numbered consecutively, and each has at most one leader (Ongaro and Ousterhout 2014,
/// section 5.1).
public struct Term: Hashable, Comparable, Sendable, CustomStringConvertible, ExpressibleByIntegerLiteral {
    public var rawValue: UInt64
    @inlinable public init(_ rawValue: UInt64) { self.rawValue = rawValue }
    @inlinable public init(integerLiteral value: UInt64) { rawValue = value }
    /// The term before the first election.
    @inlinable public static var zero: Term { Term(0) }
    @inlinable public var next: Term { Term(rawValue + 1) }
    @inlinable public static func < (left: Term, right: Term) -> Bool { left.rawValue < right.rawValue }
    public var description: String { String(rawValue) }
}

/// How often a node has been started on its data directory. The node makes the new number durable before it sends
/// anything.
@_documentation(visibility: internal)
public struct Incarnation: Hashable, Comparable, Sendable, CustomStringConvertible {
    public var rawValue: UInt64
    @inlinable public init(_ rawValue: UInt64) { self.rawValue = rawValue }
    @inlinable public static func < (left: Incarnation, right: Incarnation) -> Bool { left.rawValue < right.rawValue }
    public var description: String { String(rawValue) }
}

/// How often a server has truncated its log since it was started. A notice with an older epoch than the server's may be
/// about entries that were truncated.
@_documentation(visibility: internal)
public struct LogEpoch: Hashable, Comparable, Sendable {
    public var rawValue: UInt32
    @inlinable public init(_ rawValue: UInt32) { self.rawValue = rawValue }
    @inlinable public static var zero: LogEpoch { LogEpoch(0) }
    @inlinable public var next: LogEpoch { LogEpoch(rawValue + 1) }
    @inlinable public static func < (left: LogEpoch, right: LogEpoch) -> Bool { left.rawValue < right.rawValue }
}

/// The version of a state machine's code, as its author numbers it.
public struct MachineVersion: Hashable, Comparable, Sendable, CustomStringConvertible, ExpressibleByIntegerLiteral {
    public var rawValue: UInt32
    @inlinable public init(_ rawValue: UInt32) { self.rawValue = rawValue }
    @inlinable public init(integerLiteral value: UInt32) { rawValue = value }
    @inlinable public static func < (left: MachineVersion, right: MachineVersion) -> Bool {
        left.rawValue < right.rawValue
    }
    public var description: String { String(rawValue) }
}

/// What a server must have on disk before it acts on it: its term, and its vote in that term (Raft's persistent state).
@_documentation(visibility: internal)
public struct HardState: Hashable, Sendable {
    /// The latest term that the server has seen.
    public var term: Term
    /// The server that it voted for in that term.
    public var vote: ServerUID?
    public init(term: Term, vote: ServerUID?) {
        self.term = term
        self.vote = vote
    }
    /// The state of a new server.
    public static let initial = HardState(term: .zero, vote: nil)
}
