import Foundation

/// What three nodes of a released version and their archiver left, unpacked; see `Tests/Released`.
struct ReleasedFleet {
    /// What is in it.
    struct Contents: Decodable {
        /// The keys and values of the cluster `kv`.
        var kv: [String: String]
        /// The number of the cluster `hits`.
        var hits: String
        /// How many messages wait in the cluster `jobs`.
        var jobs: Int
        /// The flags that the nodes had.
        var args: [String]
        /// The last token of the cluster `locks`.
        var token: UInt64?
        /// The keys of the cluster `etcd` in etcd's JSON: at the newest revision, and at the revisions 100 and 200.
        var tree: [[[String: String]]]?
    }

    private let directory: URL
    let contents: Contents
    /// The data directories of the nodes n1 to n3.
    var nodes: [URL] { (1...3).map { directory.appending(path: "n\($0)") } }

    /// Unpacks it, and removes it in the end.
    static func with(_ release: String, _ body: (ReleasedFleet) async throws -> Void) async throws {
        let directory = URL(filePath: NSTemporaryDirectory()).appending(path: "flotilla-released-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        // The run of the tests fails where something is left behind.
        defer { try? FileManager.default.removeItem(at: directory) }
        let packed = Binaries.repository.appending(path: "Tests/Released/\(release)/fleet.tar.xz")
        let unpacked = try await run("/usr/bin/env", ["tar", "-xf", packed.path(), "-C", directory.path()])
        guard unpacked.status == 0 else { throw EndToEndError("\(packed.path()): \(unpacked.error)") }
        let fleet = directory.appending(path: "fleet")
        let contents = try JSONDecoder().decode(
            Contents.self, from: Data(contentsOf: fleet.appending(path: "want.json")))
        try await body(ReleasedFleet(directory: fleet, contents: contents))
    }

    /// Gives its directories to the nodes of the same names, and the archive to their archiver.
    func move(to cluster: LocalCluster) throws {
        let files = FileManager.default
        for (position, node) in nodes.enumerated() {
            try files.moveItem(at: node, to: cluster.dataDirectory(position + 1))
        }
        let archive = ArchiverStage.database(of: cluster)
        for suffix in ["", "-wal", "-shm"] {
            try files.moveItem(
                atPath: directory.appending(path: "archive.sqlite\(suffix)").path(), toPath: archive + suffix)
        }
    }
}
