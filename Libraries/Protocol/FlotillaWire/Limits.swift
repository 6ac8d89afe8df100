/// The limits of the whole system. Errors that refuse something because of a limit name it.
///
/// All sizes are in bytes. `check()` compares the limits with each other.
public enum Limits {
    /// The longest name of a node, a cluster, a server, a state machine or a host.
    public static let nameBytes = 255
    /// The longest key of the key-value machine.
    public static let keyBytes = 4 << 10
    /// The longest command by default.
    public static let commandBytesDefault = 8 << 20
    /// The longest reply, and the longest command that a setting may allow.
    public static let commandBytesMax = 16 << 20
    /// The longest frame, without the 4 bytes of its length field.
    public static let frameBytes = (16 << 20) + (64 << 10)
    /// The longest frame before both sides have said hello.
    public static let frameBytesBeforeHello = 4 << 10
    /// How many bytes of entries one AppendEntries carries at most. A single longer entry is sent alone.
    public static let appendBytes = 256 << 10
    /// How many bytes of entries may be in flight to one follower. One AppendEntries may always be.
    public static let followerWindowBytes = 4 << 20
    /// How many entries may be in flight to one follower. More than a client connection may have open, so that this
    /// limit never slows a single pipelining connection.
    public static let followerWindowEntries = 32_768
    /// How many commands may be open on one client connection.
    public static let openCommandsPerConnection = 8_192
    /// How many bytes of commands may be open on one client connection.
    public static let openCommandBytesPerConnection = 32 << 20
    /// The serials of a session's open commands lie in a window of this size. It is as large as the number of commands
    /// that a connection may have open, so a pipelining client needs only one session.
    public static let openCommandsPerSession: UInt64 = 8_192
    /// How many state machines one frame, and one node, may name.
    public static let machinesPerFrame = 1_024
    public static let machinesPerNode = 16_384
    /// How many events one frame may bring to a session.
    public static let eventsPerFrame = 4_096
    /// The longest name of a machine's timer, or of a handler that machines call.
    public static let effectNameBytes = 255
    /// How many sessions one request, or one log entry, may name.
    public static let sessionsPerRequest = 1_024
    /// How many members a cluster may have.
    public static let members = 15
    /// The longest message of an error on the wire. The sender cuts longer ones.
    public static let errorMessageBytes = 1 << 10
    /// How many keys a page of the key-value machine's listing has, unless the client asks for fewer.
    public static let listKeys = 1_000
    /// How many bytes of keys and values such a page has at most. A single longer pair is sent alone.
    public static let listBytes = 1 << 20
    /// The smallest size of a write-ahead log file, as a multiple of the longest entry.
    public static let walFileEntries = 4
    /// The longest configuration of a state machine, encoded.
    public static let machineConfigurationBytes = 1 << 10
    /// How many clusters one page of a list names.
    public static let clustersPerPage = 1_024
    /// How many nodes one page of a list names.
    public static let nodesPerPage = 1_024
    /// How many nodes the roster of a fleet may have. Each data directory counts, also a replaced or forgotten one.
    public static let rosterNodes = 4_096
    /// How many of its latest snapshots a node remembers, for archivers that ask what is new.
    public static let announcedSnapshots = 4_096
    /// The leases that a client can choose for a session, in milliseconds.
    public static let chosenLeases: ClosedRange<UInt32> = 1_000...3_600_000
    /// The longest file of certificates, of a key, or of rights.
    public static let securityFileBytes = 1 << 20
    /// The highest index and term, and the highest value of the other numbers that only ever rise by one, such as the
    /// starts of a node and the batches of its log. None comes near it. Readers refuse higher ones, so later code can
    /// add to such a number without an overflow.
    public static let position: UInt64 = 1 << 62
    /// The latest time of an entry, in nanoseconds since 1970: April 2262. No host's clock shows a later one.
    public static let entryTime = UInt64(Int64.max)

    /// Checks the limits against each other. A test calls it.
    public static func check() {
        precondition(commandBytesDefault <= commandBytesMax)
        precondition(commandBytesMax + EntryHeader.byteCount + 4_096 <= frameBytes)
        precondition(appendBytes + 4_096 <= frameBytes)
        precondition(appendBytes <= followerWindowBytes)
        precondition(openCommandsPerConnection <= followerWindowEntries)
        precondition(commandBytesMax <= openCommandBytesPerConnection)
        // A page of a listing fits into a frame, and so does a single pair as long as the longest command, with the
        // fields around it.
        precondition(listBytes + 64 * listKeys <= frameBytes)
        precondition(commandBytesMax + keyBytes + 4_096 <= frameBytes)
        precondition(keyBytes < commandBytesDefault)
    }
}
