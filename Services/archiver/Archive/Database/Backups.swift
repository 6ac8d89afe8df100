import FlotillaWire
import NIOCore

/// A store of backups from which clusters can be restored: an archive, or a directory of off-site copies.
protocol Backups: Sendable {
    /// Returns the snapshots of the clusters named `cluster`, or all snapshots if `cluster` is `nil`, sorted by cluster
    /// and then by log index.
    func snapshots(of cluster: String?) throws -> [ArchivedSnapshot]
    func snapshot(_ number: Int64) throws -> ArchivedSnapshot
    /// Returns the snapshot's chunk at `position` without verifying it, or `nil` if `position` is past the last chunk.
    func chunk(_ position: Int, of snapshot: ArchivedSnapshot) throws -> Chunk?

    /// Returns the log chunks of the cluster with the given ID that end after `snapshot`, in log order. The chunks may
    /// overlap.
    func logs(of cluster: String, after snapshot: ArchivedSnapshot?) throws -> [ArchivedLog]
    func lastLog(of cluster: String) throws -> ArchivedLog?
    /// Returns the encoded entries of a log chunk, after verifying every entry.
    func entries(of log: ArchivedLog) throws -> ByteBuffer

    /// Returns the time at which a node confirmed the cluster's deletion, in nanoseconds since 1970, or `nil` if no
    /// deletion is recorded.
    func recordedDeletion(of cluster: String) throws -> Int64?
    /// The last time at which the backup of a cluster was known to be complete, if that is recorded.
    func coverage(of cluster: String) throws -> Coverage?
    /// Returns the names of the clusters that are known to have existed but have no snapshot.
    func namesWithoutSnapshot() throws -> [String]
}

extension ArchiveDatabase: Backups {}

extension Backups {
    /// Returns the snapshots of one cluster, ordered from oldest to newest. The result is never empty.
    ///
    /// - Parameter identity: the cluster ID, which is required if several clusters have the name.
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

    /// Returns the time at which a cluster was deleted, in nanoseconds since 1970, or `nil` if neither the archived log
    /// nor a deletion record shows a deletion.
    ///
    /// - Parameter newest: the cluster's newest snapshot.
    func deletion(after newest: ArchivedSnapshot) throws -> Int64? {
        // Look for the entry that deletes the cluster in the last log chunk. Skip the chunk if it is corrupted, because
        // `verify`, and any restore that needs the chunk, will report the corruption.
        if let log = try lastLog(of: newest.clusterID), log.follows(newest), var rest = try? entries(of: log) {
            while let (header, _) = try EntryReading.next(&rest, log.label) {
                if header.kind == .endOfLife { return Int64(clamping: header.time) }
            }
        }
        return try recordedDeletion(of: newest.clusterID)
    }
}
