/// A storage format version that determines what a cluster's log entries and snapshots may contain.
///
/// A cluster's level never decreases, and advances only to a level that the nodes of all its members have adopted. A
/// node adopts a level by recording the level in its data directory. Releases that do not support the level then refuse
/// to start on that directory.
public struct FormatLevel: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The level as an integer.
    public var rawValue: UInt8

    /// Creates a level from its number, which may be unknown to this release.
    public init(_ rawValue: UInt8) { self.rawValue = rawValue }

    /// Level 0, the format of releases 0.1 and 0.2.
    public static let original = FormatLevel(0)
    /// Level 1, at which a configuration records its format level and can record the move of a member.
    public static let moves = FormatLevel(1)
    /// The level at which the leader marks the log entries of commands that it has decoded. Equal to ``moves``.
    public static let checkedCommands = FormatLevel(1)
    /// The level at which each session has its own lease. Equal to ``moves``.
    ///
    /// The lease is stored in the log entry that opens the session, and in snapshots.
    public static let sessionLeases = FormatLevel(1)
    /// Level 2, at which the fleet can replace members automatically.
    ///
    /// A configuration has an ``Intent``, and the two voters of a move share one vote. A no-op entry can carry a lower
    /// bound for new revisions, lock tokens and job IDs. The fleet has an ID and a catalogue of cluster names.
    public static let healing = FormatLevel(2)
    /// Level 3, which distinguishes the divergent logs that can result from recovery with `flotilla server shrink`.
    ///
    /// The configuration of a recovered cluster contains a history ID, and so does the record of the cluster's
    /// deletion.
    public static let histories = FormatLevel(3)
    /// Level 4, at which commands are decoded as the documentation of `Decoder` specifies.
    package static let conformingDecoder = FormatLevel(4)
    /// The level of a new data directory. The previous release must support it, so that a node that was added during an
    /// upgrade can be rolled back.
    package static let ofNewDirectories = histories
    /// The highest level that this release supports.
    public static let highest = conformingDecoder

    public static func < (left: FormatLevel, right: FormatLevel) -> Bool { left.rawValue < right.rawValue }

    public var description: String { "\(rawValue)" }
}
