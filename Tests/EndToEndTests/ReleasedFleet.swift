import Foundation

/// The unpacked data directories and archive of a three-node fleet that ran an earlier release. See `Tests/Released`.
struct ReleasedFleet {
    /// The expected contents of the fleet's clusters.
    struct Contents: Decodable {
        /// The keys and values of the cluster `kv`.
        var kv: [String: String]
        /// The value of the counter cluster `hits`.
        var hits: String
        /// How many messages wait in the cluster `jobs`.
        var jobs: Int
        /// The command-line options with which the nodes ran.
        var args: [String]
        /// The last fencing token that the cluster `locks` issued.
        var token: UInt64?
        /// The keys of the cluster `etcd` in etcd's JSON: at the newest revision, and at the revisions 100 and 200.
        var tree: [[[String: String]]]?
    }

    private let directory: URL
    let contents: Contents
    /// The data directories of the nodes n1 to n3.
    var nodes: [URL] { (1...3).map { directory.appending(path: "n\($0)") } }

    /// Unpacks the data of `release` into a temporary directory, runs `body`, and deletes the directory.
    static func with(_ release: String, _ body: (ReleasedFleet) async throws -> Void) async throws {
        let directory = URL(filePath: NSTemporaryDirectory()).appending(path: "flotilla-released-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        // Always delete the directory, because the test run fails if temporary files remain.
        defer { try? FileManager.default.removeItem(at: directory) }
        let packed = Binaries.repository.appending(path: "Tests/Released/\(release)/fleet.tar.xz")
        // Use Python, because `tar` needs the program `xz`, which a minimal system lacks.
        let paths = [packed, directory].map { $0.path(percentEncoded: false) }
        let unpacked = try await run("/usr/bin/env", ["python3", "-m", "tarfile", "--extract"] + paths)
        guard unpacked.status == 0 else { throw EndToEndError("\(paths[0]): \(unpacked.error)") }
        let fleet = directory.appending(path: "fleet")
        let contents = try JSONDecoder().decode(
            Contents.self, from: Data(contentsOf: fleet.appending(path: "want.json")))
        try await body(ReleasedFleet(directory: fleet, contents: contents))
    }

    /// Moves the data directories to the nodes of the same names in `cluster`, and the archive to the path that
    /// `ArchiverStage` uses.
    func move(to cluster: LocalCluster) throws {
        let files = FileManager.default
        for (position, node) in nodes.enumerated() {
            try files.moveItem(at: node, to: cluster.dataDirectory(position + 1))
        }
        let archive = ArchiverStage.database(of: cluster)
        for suffix in ["", "-wal", "-shm"] {
            try files.moveItem(
                atPath: directory.appending(path: "archive.sqlite\(suffix)").path(percentEncoded: false),
                toPath: archive + suffix)
        }
    }
}
