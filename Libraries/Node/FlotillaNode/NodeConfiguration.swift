import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// The settings of a node.
///
/// To change the settings of an embedded node, pass a `configure` closure to `StoreService`:
///
/// ```swift
/// let store = try StoreService(at: "10.0.0.1:7401", in: "/var/lib/app") { configuration in
///     configuration.walDirectory = "/mnt/fast/wal"
///     configuration.certsDirectory = "/etc/app/certs"
/// }
/// ```
///
/// The node validates the settings when it starts. `FlotillaNode.run()` throws `StorageError` if a setting is invalid.
public struct NodeConfiguration: Sendable {
    /// The node's name, which must be unique in the fleet.
    ///
    /// A data directory permanently belongs to the name with which it was created.
    public var name: NodeName
    /// The address to listen on. With port 0, the operating system chooses a free port.
    public var listen: NodeAddress
    /// A socket that is already bound to the `listen` address, or `nil` if the node binds its own socket.
    package var reservedPort: ReservedPort?
    /// The address at which other nodes and clients connect to this node.
    ///
    /// The default, `nil`, advertises the ``listen`` address. Set this property if other hosts cannot connect to that
    /// address, for example because it is `0.0.0.0`.
    public var advertise: NodeAddress?
    /// The path of the node's data directory. The node creates the directory if it does not exist.
    public var dataDirectory: String
    /// A separate directory for the write-ahead log, for example on another disk.
    ///
    /// The default, `nil`, uses the subdirectory `wal` of the data directory.
    public var walDirectory: String?
    /// The other nodes that this node connects to when it starts.
    ///
    /// The list does not affect cluster membership, which each cluster stores in its own configuration. The default is
    /// empty.
    public var peers: [(name: NodeName, address: NodeAddress)]
    /// The size of each write-ahead log file, in bytes.
    ///
    /// The size must be a multiple of 4,096, at most 4 GiB, and large enough for four commands of the maximum size. The
    /// default is 64 MiB.
    public var walFileBytes = 64 << 20
    /// The maximum total size of the write-ahead log files, in bytes.
    ///
    /// At the limit, the node rejects commands with `busy`. The value must be at least
    /// `(walPreparedFiles + 1) * walFileBytes`. The default is 8 GiB.
    public var walTotalBytes = 8 << 30
    /// The number of write-ahead log files that the node preallocates, from 1 to 64. The default is 2.
    public var walPreparedFiles = 2
    /// The maximum number of entries in each segment file of a member's Raft log.
    ///
    /// Valid values range from 1 to 16,777,216. The default is 32,768.
    public var segmentMaxEntries = 32_768
    /// The maximum total size of the entries in each segment file, in bytes.
    ///
    /// A single entry that exceeds the limit is still stored. The default is 64 MiB, and the highest valid value is 1
    /// GiB.
    public var segmentMaxBytes = 64 << 20
    /// The method that makes writes to the write-ahead log durable.
    ///
    /// The default, `auto`, chooses the best method for the file system.
    public var walSyncMethod = WALSyncMethod.auto
    /// The directory that contains the node's TLS certificate, its private key and the trusted CA certificates.
    ///
    /// The files are named `tls.crt`, `tls.key` and `ca.crt`, and `flotilla certs` creates them. The node reloads the
    /// files when they change.
    ///
    /// With the default, `nil`, connections are not encrypted, and any client that can reach the port has full access.
    /// The node then starts only if it listens on a loopback address, or if ``tls`` is ``TLSMode/off``.
    public var certsDirectory: String?
    /// Whether the node accepts or requires TLS connections.
    ///
    /// The default, `nil`, means ``TLSMode/require`` if ``certsDirectory`` is set. Otherwise it means ``TLSMode/off``,
    /// but only for a loopback address. Every mode except `off` needs a `certsDirectory`.
    public var tls: TLSMode?
    /// The path of a file that grants permissions to clients, based on the names in their certificates.
    ///
    /// The setting needs a ``certsDirectory``, and the node enforces the permissions only in the mode
    /// ``TLSMode/require``. The node reloads the file when it changes. With the default, `nil`, every client has full
    /// access.
    public var accessFile: String?
    /// Whether the node installs signal handlers for runtime traps in state machines.
    ///
    /// With the handlers, a trap in a query fails only that query, and the node immediately records which command
    /// caused a crash. Without the handlers, every trap terminates the process. The default is `true`.
    public var handlesTraps = true
    /// Whether the process runs only this node. If so, the node returns free heap memory to the operating system, and
    /// counts all resident memory as its own.
    package var ownsProcess = false
    /// The node's advanced timeouts, limits and policies.
    public var kernel = KernelConfiguration()

    /// Creates a configuration with the given values, and defaults for all other settings.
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
