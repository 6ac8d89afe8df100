import Foundation
import NIOCore

/// The copies in a folder and all folders below it, read as one archive. Their contents count, not their names.
///
/// Only the descriptions of snapshots and stretches are in memory. A file is opened for each piece that is read.
struct CopyFolder: Backups {
    private struct Cluster {
        var snapshots: [ArchivedSnapshot] = []
        var logs: [ArchivedLog] = []
        /// The time of its deletion, and its newest snapshot then.
        var deletion: (time: Int64, last: ArchivedSnapshot)?
    }

    /// By identity. Snapshots and stretches are numbered anew, since those of several archives may share numbers.
    private var clusters: [String: Cluster] = [:]
    private var identities: [String: Set<String>] = [:]
    /// The file and the row of each number.
    private var places: [(path: String, row: Int64?)] = []
    /// The files that are no archives, and are not named like one.
    private(set) var foreignFiles: [String] = []

    /// - Throws: `ArchiveError` if a copy or a folder can't be read. A restore without it could give an old state.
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
                .damaged,
                "\(unreadable.count) copies can't be read. Fetch them again, or move them away to restore without them: "
                    + unreadable.prefix(10).joined(separator: ", "))
        }
        for id in clusters.keys {
            clusters[id]?.snapshots.sort { ($0.logIndex, $0.term) < ($1.logIndex, $1.term) }
            clusters[id]?.logs.sort { ($0.firstIndex, $0.lastIndex) < ($1.firstIndex, $1.lastIndex) }
        }
    }

    /// Links are followed, and each folder is read once.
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
                // What can't be examined counts as a file, and opening it tells why.
                let type = try? FileManager.default.attributesOfItem(atPath: target)[.type] as? FileAttributeType
                if type == .typeDirectory { folders.append(path) }
                if [nil, .typeRegular, .typeSymbolicLink].contains(type) { files.append(path) }
            }
        }
        return files.sorted()
    }

    private static func read<Value>(_ path: String, _ body: (ArchiveDatabase) throws -> Value) throws -> Value {
        let copy = try ArchiveDatabase(path: path, for: .reading)
        // Nothing was written, so a failure to close loses nothing.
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

    /// Reads from the file that has a number, and names it in errors.
    private func read<Value>(number: Int64, _ body: (ArchiveDatabase, _ row: Int64?) throws -> Value) throws -> Value {
        let place = places[Int(number) - 1]
        do { return try Self.read(place.path) { try body($0, place.row) } } catch {
            throw ArchiveError((error as? ArchiveError)?.code ?? .damaged, "\(place.path): \(error)")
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

    /// Leaves out stretches that repeat earlier ones, as those do that were copied again after a start.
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

    /// A later snapshot shows that a member has gone on alone.
    func recordedDeletion(of cluster: String) -> Int64? {
        guard let known = clusters[cluster], let deletion = known.deletion else { return nil }
        return known.snapshots.contains { $0.isLater(than: deletion.last) } ? nil : deletion.time
    }

    func coverage(of cluster: String) -> Coverage? { nil }

    func namesWithoutSnapshot() -> [String] { identities.keys.filter { snapshots(of: $0).isEmpty }.sorted() }
}
