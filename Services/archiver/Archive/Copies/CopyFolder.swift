import Foundation
import NIOCore

/// Presents the off-site copies in a directory tree as a single archive. Copies are identified by their contents, not
/// by their file names.
///
/// Only the metadata of snapshots and log chunks is kept in memory. Each read of a chunk opens the file that contains
/// the chunk.
struct CopyFolder: Backups {
    private struct Cluster {
        var snapshots: [ArchivedSnapshot] = []
        var logs: [ArchivedLog] = []
        /// The time at which the cluster was deleted, and the cluster's newest snapshot at that time.
        var deletion: (time: Int64, last: ArchivedSnapshot)?
    }

    /// The backups of each cluster, by cluster ID. Snapshots and log chunks are renumbered, because row IDs from
    /// different archives may collide.
    private var clusters: [String: Cluster] = [:]
    private var identities: [String: Set<String>] = [:]
    /// The file and the original row ID of each renumbered snapshot or log chunk. The item with number `n` is at index
    /// `n - 1`.
    private var places: [(path: String, row: Int64?)] = []
    /// The files that were ignored because they are not archives and their names do not end in `.sqlite`.
    private(set) var foreignFiles: [String] = []

    /// Reads the metadata of all copies in `folder` and its subdirectories.
    ///
    /// - Throws: `ArchiveError` if a copy or a directory can't be read, because skipping it could silently restore an
    ///   outdated state.
    init(at folder: String, progress: (_ files: Int) -> Void = { _ in }) throws {
        let files = try Self.files(in: folder)
        var unreadable: [String] = []
        for (position, path) in files.enumerated() {
            progress(position)
            do { try Self.read(path) { try add($0, at: path) } } catch let error as ArchiveError
                where [.notAnArchive, .notFound].contains(error.code) && !path.hasSuffix(".sqlite")
            { foreignFiles.append(path) } catch {
                let isEmpty = DiskReserve.size(of: path) == 0
                unreadable.append("\(path) (\(isEmpty ? "it is empty or missing" : "\(error)"))")
            }
        }
        guard unreadable.isEmpty else {
            throw ArchiveError(
                .corrupted,
                "\(unreadable.count) copies can't be read. Fetch them again, or move them away to restore without them: "
                    + unreadable.prefix(10).joined(separator: ", "))
        }
        for id in clusters.keys {
            clusters[id]?.snapshots.sort { ($0.logIndex, $0.term) < ($1.logIndex, $1.term) }
            clusters[id]?.logs.sort { ($0.firstIndex, $0.lastIndex) < ($1.firstIndex, $1.lastIndex) }
        }
    }

    /// Returns the sorted paths of all files under `top`. Follows symbolic links, but visits each directory only once.
    private static func files(in top: String) throws -> [String] {
        var (files, folders, seen): ([String], [String], Set<String>) = ([], [top], [])
        while let folder = folders.popLast() {
            guard seen.insert(URL(filePath: folder).resolvingSymlinksInPath().path).inserted else { continue }
            let names: [String]
            do { names = try FileManager.default.contentsOfDirectory(atPath: folder) } catch {
                throw ArchiveError(.file, "can't read the folder \(folder): \(error.localizedDescription)")
            }
            for path in names.map({ URL(filePath: folder).appending(path: $0).path }) {
                let target = URL(filePath: path).resolvingSymlinksInPath().path
                // Treat a path whose type can't be read as a file, so that the attempt to open it reports the cause.
                let type = try? FileManager.default.attributesOfItem(atPath: target)[.type] as? FileAttributeType
                if type == .typeDirectory { folders.append(path) }
                if [nil, .typeRegular, .typeSymbolicLink].contains(type) { files.append(path) }
            }
        }
        return files.sorted()
    }

    private static func read<Value>(_ path: String, _ body: (ArchiveDatabase) throws -> Value) throws -> Value {
        let copy = try ArchiveDatabase(path: path, for: .reading)
        // The copy is open only for reading, so a failure to close it can be ignored.
        defer { try? copy.close() }
        return try body(copy)
    }

    private mutating func add(_ copy: ArchiveDatabase, at path: String) throws {
        for var snapshot in try copy.snapshots() {
            places.append((path, snapshot.id))
            snapshot.id = Int64(places.count)
            identities[snapshot.cluster, default: []].insert(snapshot.clusterID)
            clusters[snapshot.clusterID, default: Cluster()].snapshots.append(snapshot)
            if let time = try copy.recordedDeletion(of: snapshot.clusterID),
                clusters[snapshot.clusterID]?.deletion?.last.isLater(than: snapshot) != true
            {
                clusters[snapshot.clusterID]?.deletion = (time, snapshot)
            }
        }
        for var log in try copy.identitiesWithLogs().flatMap({ try copy.logs(of: $0) }) {
            places.append((path, log.id))
            log.id = Int64(places.count)
            identities[log.cluster, default: []].insert(log.clusterID)
            clusters[log.clusterID, default: Cluster()].logs.append(log)
        }
    }

    /// Opens the copy that contains the snapshot or log chunk with the given number, and passes the copy and the
    /// original row ID to `body`. Adds the file's path to any error.
    private func read<Value>(number: Int64, _ body: (ArchiveDatabase, _ row: Int64?) throws -> Value) throws -> Value {
        let place = places[Int(number) - 1]
        do { return try Self.read(place.path) { try body($0, place.row) } } catch {
            throw ArchiveError((error as? ArchiveError)?.code ?? .corrupted, "\(place.path): \(error)")
        }
    }

    // MARK: Backups

    func snapshots(of cluster: String?) -> [ArchivedSnapshot] {
        (cluster.map { [$0] } ?? identities.keys.sorted()).flatMap { name in
            identities[name, default: []].sorted().flatMap { clusters[$0]?.snapshots ?? [] }
        }
    }

    func snapshot(_ number: Int64) throws -> ArchivedSnapshot {
        throw ArchiveError(.invalid, "--snapshot can't be used with --copies; select one copy with --database")
    }

    func chunk(_ position: Int, of snapshot: ArchivedSnapshot) throws -> Chunk? {
        try read(number: snapshot.number) { copy, row in
            var own = snapshot
            own.id = row
            return try copy.chunk(position, of: own)
        }
    }

    /// Returns the cluster's log chunks after `snapshot`, in log order. Omits chunks that add no new entries, such as
    /// those that were copied again after the archiver restarted.
    func logs(of cluster: String, after snapshot: ArchivedSnapshot?) -> [ArchivedLog] {
        var logs: [ArchivedLog] = []
        for log in clusters[cluster]?.logs ?? [] where snapshot.map(log.follows) ?? true {
            if log.lastIndex > logs.last?.lastIndex ?? .min { logs.append(log) }
        }
        return logs
    }

    func lastLog(of cluster: String) -> ArchivedLog? { clusters[cluster]?.logs.max { $0.lastIndex < $1.lastIndex } }

    func entries(of log: ArchivedLog) throws -> ByteBuffer {
        try read(number: log.id) { copy, row in
            var own = log
            own.id = row ?? 0
            return try copy.entries(of: own)
        }
    }

    /// Returns the time at which the cluster was deleted, or `nil` if no deletion is recorded. Also returns `nil` if a
    /// snapshot is newer than the recorded deletion, which shows that a surviving member has continued the cluster.
    func recordedDeletion(of cluster: String) -> Int64? {
        guard let known = clusters[cluster], let deletion = known.deletion else { return nil }
        return known.snapshots.contains { $0.isLater(than: deletion.last) } ? nil : deletion.time
    }

    func coverage(of cluster: String) -> Coverage? { nil }

    func namesWithoutSnapshot() -> [String] { identities.keys.filter { snapshots(of: $0).isEmpty }.sorted() }
}
