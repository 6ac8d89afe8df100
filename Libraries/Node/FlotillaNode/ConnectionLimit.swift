import CFlotilla
import FlotillaConsensus

/// Limits the connections of a node, since each takes one of the files that its process may have open. Without a file for
/// its log or a snapshot, a node ends.
struct ConnectionLimit {
    /// How many files are left to the node beside its open segments. Together they get half of all if there are few.
    private static let ownFiles = 64
    /// How many connections are left to other nodes.
    private static let nodes = 64
    private static let warningInterval = Duration.seconds(60)

    /// How many segments the node may keep open for reading.
    let segments: Int
    private let most: Int
    private let mostWithClients: Int
    private var lastWarning: Instant?

    /// - Parameter openFiles: how many files the process may have open.
    init(openFiles: UInt64 = flotilla_open_files_limit()) {
        let files = Int(clamping: openFiles)
        segments = min(max(files / 16, 64), 1_024)
        most = files - min(Self.ownFiles + segments, files / 2)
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
