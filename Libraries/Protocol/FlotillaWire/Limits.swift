/// The limits that apply to all nodes and clients.
///
/// All sizes are in bytes. When a limit causes an error, the error message states the limit.
public enum Limits {
    /// The maximum length of the name of a node, cluster, member, state machine or host: 255 bytes of UTF-8.
    public static let nameBytes = 255
    /// The maximum size of a key in the key-value state machine: 4 KiB.
    public static let keyBytes = 4 << 10
    /// The maximum size of a command if the node setting `command-max-bytes` has its default value: 8 MiB.
    public static let commandBytesDefault = 8 << 20
    /// The maximum size of a reply or a message to a session, and the highest value of `command-max-bytes`: 16 MiB.
    public static let commandBytesMax = 16 << 20
    /// The maximum size of a protocol frame, excluding its 4-byte length field: 16 MiB plus 64 KiB.
    public static let frameBytes = (16 << 20) + (64 << 10)
    /// The maximum size of a protocol frame until the handshake is complete: 4 KiB.
    public static let frameBytesBeforeHello = 4 << 10
    /// The maximum size of the entries in one AppendEntries message: 256 KiB. A larger entry is sent alone.
    public static let appendBytes = 256 << 10
    /// The maximum size of the entries in flight to one follower: 4 MiB.
    ///
    /// A single AppendEntries message is always allowed, even if the message is larger.
    public static let followerWindowBytes = 4 << 20
    /// The maximum number of entries in flight to one follower: 32,768.
    ///
    /// The limit is higher than ``openCommandsPerConnection``, so it never slows a single pipelining connection.
    public static let followerWindowEntries = 32_768
    /// The maximum number of outstanding commands on one client connection: 8,192.
    public static let openCommandsPerConnection = 8_192
    /// The maximum total size of the outstanding commands on one client connection: 32 MiB.
    public static let openCommandBytesPerConnection = 32 << 20
    /// The size of the window that contains the serial numbers of a session's outstanding commands: 8,192.
    ///
    /// The window is as large as ``openCommandsPerConnection``, so a pipelining client needs only one session.
    public static let openCommandsPerSession: UInt64 = 8_192
    /// The maximum number of state machines that a node announces to another node in one frame: 1,024.
    public static let machinesPerFrame = 1_024
    /// The maximum number of state machines that one node can announce in total: 16,384.
    public static let machinesPerNode = 16_384
    /// The maximum number of session events in one frame: 4,096.
    public static let eventsPerFrame = 4_096
    /// The maximum length of the name of a state machine's timer: 255 bytes of UTF-8.
    public static let effectNameBytes = 255
    /// The maximum number of session IDs in one request or log entry: 1,024.
    public static let sessionsPerRequest = 1_024
    /// The maximum number of members of a cluster, including non-voters: 15.
    public static let members = 15
    /// The maximum size of an error message on the wire: 1 KiB. The sender truncates longer messages.
    public static let errorMessageBytes = 1 << 10
    /// The maximum number of keys in one page of a key-value listing: 1,000. A client can request fewer keys.
    public static let listKeys = 1_000
    /// The maximum size of the keys and values in one page of a key-value listing: 1 MiB. A larger pair is sent alone.
    public static let listBytes = 1 << 20
    /// The minimum size of a write-ahead log file, as a multiple of the maximum entry size: 4.
    public static let walFileEntries = 4
    /// The maximum size of a state machine's encoded configuration: 1 KiB.
    public static let machineConfigurationBytes = 1 << 10
    /// The maximum number of clusters in one page of a listing: 1,024.
    public static let clustersPerPage = 1_024
    /// The maximum number of staged members and frozen copies on one node.
    package static let restoresPerNode = 256
    /// The maximum number of nodes in one page of a listing: 1,024.
    public static let nodesPerPage = 1_024
    /// The maximum number of rows in a fleet's ``Roster``: 4,096.
    ///
    /// Each data directory has a row, even after the directory is marked as replaced or forgotten.
    public static let rosterNodes = 4_096
    /// The number of recent snapshots that a node remembers for archivers that poll for new snapshots: 4,096.
    public static let announcedSnapshots = 4_096
    /// The number of recently changed clusters that a node remembers for archivers.
    package static let listedChanges = 4_096
    /// The session leases that a client can request, in milliseconds: 1 second to 1 hour.
    public static let chosenLeases: ClosedRange<UInt32> = 1_000...3_600_000
    /// The maximum size of a file that contains certificates, a private key or permissions: 1 MiB.
    public static let securityFileBytes = 1 << 20
    /// The maximum value of a log index, a term or a similar counter: 2^62.
    ///
    /// The limit also applies to a node's incarnation and to the batch numbers of its write-ahead log. No counter
    /// approaches the limit in practice. Decoders reject higher values, so other code can add to a decoded counter
    /// without causing an overflow.
    public static let position: UInt64 = 1 << 62
    /// The latest timestamp of a log entry, in nanoseconds since 1970.
    ///
    /// The value is in April 2262, the latest time that a host's clock can show.
    public static let entryTime = UInt64(Int64.max)

    /// Traps if the limits are inconsistent with each other. Flotilla's tests call this method.
    public static func check() {
        precondition(commandBytesDefault <= commandBytesMax)
        precondition(commandBytesMax + EntryHeader.byteCount + 4_096 <= frameBytes)
        precondition(appendBytes + 4_096 <= frameBytes)
        precondition(appendBytes <= followerWindowBytes)
        precondition(openCommandsPerConnection <= followerWindowEntries)
        precondition(commandBytesMax <= openCommandBytesPerConnection)
        // A frame must hold a page of a listing, or a single pair of the maximum command size, together with the
        // surrounding fields.
        precondition(listBytes + 64 * listKeys <= frameBytes)
        precondition(commandBytesMax + keyBytes + 4_096 <= frameBytes)
        precondition(keyBytes < commandBytesDefault)
    }
}
