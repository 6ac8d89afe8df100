import CFlotilla
import FlotillaConsensus

/// Limits the connections of a node. Each connection takes memory and a file descriptor, and a node exits if it has no file
/// descriptor for its log or a snapshot.
struct ConnectionLimit {
    /// How many files are left to the node beside its open segments. Together they get half of all if there are few.
    private static let ownFiles = 64
    /// How many connections are left to other nodes.
    private static let nodes = 64
    /// The memory of an idle connection, which is mostly its read buffer.
    private static let connectionBytes = 64 << 10
    /// The additional memory of a TLS connection.
    private static let encryptionBytes = 96 << 10
    private static let warningInterval = Duration.seconds(60)

    /// How many segments the node may keep open for reading.
    let segments: Int
    private let most: Int
    /// A client is refused if it would raise the number of connections above this.
    let mostWithClients: Int
    /// The setting that determines the limit.
    let cause: String
    private var lastWarning: Instant?

    /// - Parameters:
    ///   - openFiles: how many files the process may have open.
    ///   - memoryBytes: the memory for all connections; `nil` for no limit.
    init(openFiles: UInt64 = flotilla_open_files_limit(), memoryBytes: Int? = nil, isEncrypted: Bool = false) {
        let files = Int(clamping: openFiles)
        segments = min(max(files / 16, 64), 1_024)
        let byFiles = files - min(Self.ownFiles + segments, files / 2)
        most = min(byFiles, (memoryBytes ?? .max) / (Self.connectionBytes + (isEncrypted ? Self.encryptionBytes : 0)))
        cause = most < byFiles ? "memory-max-bytes" : "the limit on open files (ulimit -n)"
        mostWithClients = most - min(Self.nodes, most / 8)
    }

    /// How many of them may be connections of which nobody knows yet whose they are.
    var unknown: Int { min(512, max(1, most / 8)) }

    /// Whether a node with this many connections may have them.
    func allows(_ count: Int, withNewClient: Bool) -> Bool { count <= (withNewClient ? mostWithClients : most) }

    /// Whether to warn of a refused connection: once a minute.
    mutating func isWarningDue(_ now: Instant) -> Bool {
        if let lastWarning, now < lastWarning + Self.warningInterval { return false }
        lastWarning = now
        return true
    }
}

extension FlotillaNode {
    /// Lets the process have as many files open as the system allows. For programs that are nothing but a node.
    package static func raiseOpenFilesLimit() { flotilla_raise_open_files_limit() }
}
