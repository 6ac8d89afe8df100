import CFlotilla
import FlotillaConsensus

/// Limits the connections of a node. Each connection takes memory and a file descriptor, and a node exits if it has no
/// file descriptor for its write-ahead log or a snapshot.
struct ConnectionLimit {
    /// The number of file descriptors reserved for the node's own files, in addition to `segments`. Together, the two
    /// reservations take at most half of the process's limit.
    private static let ownFiles = 64
    /// The number of connections that ordinary clients cannot use. Operators may use a quarter of these connections,
    /// and the rest is reserved for other nodes.
    private static let nodes = 64
    /// The memory of an idle connection, which is mostly its read buffer.
    private static let connectionBytes = 64 << 10
    /// The additional memory of a TLS connection.
    private static let encryptionBytes = 96 << 10
    private static let warningInterval = Duration.seconds(60)

    /// How many segments the node may keep open for reading.
    let segments: Int
    private let most: Int
    /// The connection limit for ordinary clients. Such a client is refused if it would raise the number of connections,
    /// apart from those of operators, above this value.
    let mostWithClients: Int
    /// The name of the setting that determines the connection limit, for use in messages: either the memory limit or
    /// the limit on open files.
    let cause: String
    private var lastWarning: Instant?

    /// Computes the limits from the available file descriptors and memory.
    ///
    /// - Parameters:
    ///   - openFiles: The maximum number of files that the process may have open.
    ///   - memoryBytes: The memory available for all connections, or `nil` for no limit.
    init(openFiles: UInt64 = flotilla_open_files_limit(), memoryBytes: Int? = nil, isEncrypted: Bool = false) {
        let files = Int(clamping: openFiles)
        segments = min(max(files / 16, 64), 1_024)
        let byFiles = files - min(Self.ownFiles + segments, files / 2)
        most = min(byFiles, (memoryBytes ?? .max) / (Self.connectionBytes + (isEncrypted ? Self.encryptionBytes : 0)))
        cause = most < byFiles ? "memory-max-bytes" : "the limit on open files (ulimit -n)"
        mostWithClients = most - min(Self.nodes, most / 8)
    }

    /// The maximum number of accepted connections that have not yet completed their handshake.
    var unknown: Int { min(512, max(1, most / 8)) }

    /// The number of connections that are reserved for operators.
    var forOperators: Int { (most - mostWithClients + 3) / 4 }

    /// The kind of connection that is checked against the limit.
    enum Newcomer { case unidentified, client, fleetOperator }

    /// Returns whether `count` connections, which include the newcomer, are within the limit for that newcomer.
    ///
    /// - Parameter operators: How many of the connections are from operators. Evaluated only near the limit.
    func allows(_ count: Int, with newcomer: Newcomer, operators: @autoclosure () -> Int = 0) -> Bool {
        guard count > mostWithClients else { return true }
        return switch newcomer {
        case .unidentified: count <= most
        case .client: count - min(operators(), forOperators) <= mostWithClients
        case .fleetOperator: count <= mostWithClients + forOperators
        }
    }

    /// Returns whether to log a warning about a refused connection. Returns `true` at most once a minute.
    mutating func isWarningDue(_ now: Instant) -> Bool {
        if let lastWarning, now < lastWarning + Self.warningInterval { return false }
        lastWarning = now
        return true
    }
}

extension FlotillaNode {
    /// Raises the process's limit on open files to the maximum that the system allows. Intended for executables that
    /// run only a node, and not for applications that embed a node.
    package static func raiseOpenFilesLimit() { flotilla_raise_open_files_limit() }
}
