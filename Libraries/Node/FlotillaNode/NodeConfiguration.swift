import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// The configuration of a node. `FlotillaNode.run` checks the limits.
public struct NodeConfiguration: Sendable {
    /// The node's name, unique among the nodes that it is connected with. A data directory belongs to one name for
    /// good.
    public var name: NodeName
    /// The address to listen on. With port 0, the system chooses one.
    public var listen: NodeAddress
    /// A socket that is bound to `listen` already.
    package var reservedPort: ReservedPort?
    /// The address that other nodes and clients use, if it differs from `listen`. `nil` by default.
    public var advertise: NodeAddress?
    /// The directory of the node's data. It is created if it does not exist.
    public var dataDirectory: String
    /// A separate directory for the write-ahead log, for example on another disk. By default (`nil`), `wal` in the data
    /// directory.
    public var walDirectory: String?
    /// Other nodes to connect to; none by default. This says nothing about membership, which is in the clusters'
    /// configurations.
    public var peers: [(name: NodeName, address: NodeAddress)]
    /// The size of a write-ahead log file in bytes; 64 MiB by default. A multiple of 4096, at most 4 GiB, with room for
    /// four of the longest commands.
    public var walFileBytes = 64 << 20
    /// The most bytes of all write-ahead log files; 8 GiB by default. Beyond that, the node refuses commands as `busy`.
    /// It must have room for `walPreparedFiles` and one more.
    public var walTotalBytes = 8 << 30
    /// How many write-ahead log files are created ahead of their use; 2 by default, 1 to 64.
    public var walPreparedFiles = 2
    /// The most entries in a segment; 32,768 by default, at most 2^24.
    public var segmentMaxEntries = 32_768
    /// The most bytes of entries in a segment; 64 MiB by default, at most 1 GiB. A single longer entry is stored all
    /// the same.
    public var segmentMaxBytes = 64 << 20
    /// How writes to the write-ahead log are made durable; `auto` by default, which chooses the best method for the
    /// file system.
    public var walSyncMethod = WALSyncMethod.auto
    /// The directory with the node's certificate and key, and with the authorities that it believes: `tls.crt`, `tls.key` and
    /// `ca.crt`, as `flotilla certs` makes them. `nil` by default: connections are not encrypted, and whoever reaches the port can
    /// do everything. The files may change while the node runs.
    public var certsDirectory: String?
    /// Whether the port takes encrypted connections. `nil` by default: only such ones if there is a `certsDirectory`, and none
    /// otherwise.
    public var tls: TLSMode?
    /// A file that says what clients may do, by the names in their certificates. `nil` by default: everything. It may change
    /// while the node runs.
    public var accessFile: String?
    /// Whether the node installs signal handlers for crashes; `true` by default. With them a trap in a query fails only that
    /// query, and the node notes at once which command has crashed it. Without them every trap ends the process.
    public var handlesTraps = true
    /// Whether the process runs only this node. The node then trims the heap, and counts all resident memory as its own.
    package var ownsProcess = false
    /// Timeouts, limits and policies of the kernel.
    public var kernel = KernelConfiguration()

    /// A configuration with these values, and defaults for everything else.
    public init(
        name: NodeName, listen: NodeAddress, dataDirectory: String,
        peers: [(name: NodeName, address: NodeAddress)] = []
    ) {
        self.name = name
        self.listen = listen
        self.dataDirectory = dataDirectory
        self.peers = peers
    }
}
