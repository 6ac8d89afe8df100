import FlotillaWire
import NIOCore

/// What clusters are restored from: an archive, or a folder of its copies.
protocol Backups: Sendable {
    /// All snapshots, or those of the clusters with a name, sorted by cluster and then by log index.
    func snapshots(of cluster: String?) throws -> [ArchivedSnapshot]
    func snapshot(_ number: Int64) throws -> ArchivedSnapshot
    /// A piece of a snapshot, unverified; `nil` after the last piece.
    func chunk(_ position: Int, of snapshot: ArchivedSnapshot) throws -> Chunk?

    /// The stretches of the cluster with this identity that end after a snapshot, in log order. They may overlap.
    func logs(of cluster: String, after snapshot: ArchivedSnapshot?) throws -> [ArchivedLog]
    func lastLog(of cluster: String) throws -> ArchivedLog?
    /// The entries of a stretch, each verified.
    func entries(of log: ArchivedLog) throws -> ByteBuffer

    /// When a node has confirmed the deletion of a cluster, in nanoseconds since 1970.
    func recordedDeletion(of cluster: String) throws -> Int64?
    /// The last time at which the backup of a cluster was known to be complete, if that is recorded.
    func coverage(of cluster: String) throws -> Coverage?
    /// The names of clusters that are known to have existed, and have no snapshot.
    func namesWithoutSnapshot() throws -> [String]
}

extension ArchiveDatabase: Backups {}

extension Backups {
    /// The snapshots of one cluster, the newest last. There is at least one.
    ///
    /// - Parameter identity: which cluster is meant, if several have the name.
    /// - Throws: `ArchiveError` with `notFound`, or with `invalid` and a list of the clusters if the name is ambiguous.
    func snapshots(ofOne name: String, identity: String?) throws -> [ArchivedSnapshot] {
        let all = try snapshots(of: name).filter { identity == nil || $0.clusterID == identity?.lowercased() }
            .sorted { $1.isLater(than: $0) }
        let newest = Dictionary(all.map { ($0.clusterID, $0) }) { _, later in later }.values.sorted {
            $0.number < $1.number
        }
        guard !all.isEmpty else {
            throw ArchiveError(
                .notFound,
                "the archive has no snapshot of \(name)\(identity.map { " with the cluster ID \($0)" } ?? "")")
        }
        guard newest.count == 1 else {
            throw ArchiveError(
                .invalid,
                "\(newest.count) clusters in the archive are named \(name); choose one with --id: "
                    + newest.map(\.origin).joined(separator: ", "))
        }
        return all
    }

    /// The last archived entry of a cluster, given its newest snapshot.
    func lastEntry(after newest: ArchivedSnapshot) throws -> (index: Int64, time: Int64) {
        guard let log = try lastLog(of: newest.clusterID), log.follows(newest) else {
            return (newest.logIndex, newest.time)
        }
        return (log.lastIndex, log.lastTime)
    }

    /// When a cluster was deleted, in nanoseconds since 1970; `nil` if nothing shows that it was.
    ///
    /// - Parameter newest: its newest snapshot.
    func deletion(after newest: ArchivedSnapshot) throws -> Int64? {
        // Damaged entries show no end. `verify` and a restore that needs them report the damage.
        if let log = try lastLog(of: newest.clusterID), log.follows(newest), var rest = try? entries(of: log) {
            while let (header, _) = try EntryReading.next(&rest, log.label) {
                if header.kind == .endOfLife { return Int64(clamping: header.time) }
            }
        }
        return try recordedDeletion(of: newest.clusterID)
    }
}
