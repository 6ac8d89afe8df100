/// Says what the entries and snapshots of a cluster may contain. A cluster's level only rises, and only to one that the
/// nodes of all its members have.
///
/// A node has a level once it has marked its data directory, so that releases which don't know the level refuse to start
/// on it.
public struct FormatLevel: Hashable, Comparable, Sendable, CustomStringConvertible {
    public var rawValue: UInt8

    public init(_ rawValue: UInt8) { self.rawValue = rawValue }

    /// What releases 0.1 and 0.2 write.
    public static let original = FormatLevel(0)
    /// A configuration has its level, and may name a move of a member.
    public static let moves = FormatLevel(1)
    /// The leader marks the commands that it has checked (`EntryHeader.mark`). The same level as `moves`.
    public static let checkedCommands = FormatLevel(1)
    /// A session has a lease of its own, in its first entry and in snapshots. The same level as `moves`.
    public static let sessionLeases = FormatLevel(1)
    /// A configuration has an `Intent`, the two voters of a move share a seat, and a noop may carry a floor for numbers. The
    /// fleet has an identity and a catalogue of names.
    public static let healing = FormatLevel(2)
    /// The configuration of a cluster that was shrunk identifies the cluster's history, and so does the record of its deletion.
    public static let histories = FormatLevel(3)
    /// The highest level that this release knows.
    public static let highest = histories

    public static func < (left: FormatLevel, right: FormatLevel) -> Bool { left.rawValue < right.rawValue }

    public var description: String { "\(rawValue)" }
}
