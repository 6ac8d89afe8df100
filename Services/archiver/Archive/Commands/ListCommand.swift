import ArgumentParser
import FlotillaCommandLine
import Foundation

struct ListCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "list",
        abstract: "Lists the snapshots in an archive, and how far the archived Raft log extends after each snapshot.")

    @Option(help: "List only the clusters with this name.") var cluster: String?
    @OptionGroup var archive: ArchiveOptions

    /// One row of the `list` output, which describes one snapshot.
    private struct View: Encodable {
        var id: Int64
        var cluster: String
        var clusterID: String
        var machine: String
        var machineVersion: Int64
        var index: Int64
        var term: Int64
        var time: String
        var members: [ArchivedSnapshot.Member]
        var source: String
        var bytes: Int64
        var storedBytes: Int64
        var archivedAt: String
        var seconds: Double
        /// The index and timestamp of the last log entry that a restore from this snapshot can reach.
        var reachesIndex: Int64
        var reachesTime: String
        /// The latest point in time to which the cluster can be restored from this snapshot.
        var coversUntil: String
        /// When the cluster was deleted, if it was.
        var deletedAt: String?
    }

    func execute(_ context: ControlContext) async throws {
        try await archive.withDatabase(context) { database in
            let views = try views(in: database)
            switch archive.output {
            case .json: try context.json(views)
            case .text:
                if views.isEmpty {
                    context.errors.line("the archive has no snapshot\(cluster.map { " of \($0)" } ?? "")")
                }
                for view in views {
                    context.output.line(
                        "\(view.id)\t\(view.cluster)\t\(view.machine)\tindex \(view.index)\tterm \(view.term)\t\(view.time)\t"
                            + "\(view.bytes) bytes, \(view.storedBytes) stored\tfrom \(view.source)\treaches index \(view.reachesIndex) at \(view.reachesTime)"
                            + "\tcovers until \(view.coversUntil)\tid \(view.clusterID)"
                            + (view.deletedAt.map { "\tdeleted at \($0)" } ?? "")
                    )
                }
            }
        }
    }

    private func views(in database: ArchiveDatabase) throws -> [View] {
        var views: [View] = []
        var rest = try database.snapshots(of: cluster)[...]
        while let identity = rest.first?.clusterID {
            let snapshots = Array(rest.prefix { $0.clusterID == identity })
            rest.removeFirst(snapshots.count)
            let coverage = try database.coverage(of: identity)
            let deletion = try snapshots.max { $1.isLater(than: $0) }.flatMap(database.deletion(after:))
            views += try zip(snapshots, database.reaches(of: snapshots)).map { snapshot, reach in
                var view = try view(of: snapshot, reach, coverage)
                view.deletedAt = deletion.map { TimestampFormat.text($0) }
                return view
            }
        }
        return views
    }

    private func view(of snapshot: ArchivedSnapshot, _ reach: LastReachableEntry, _ coverage: Coverage?) throws -> View
    {
        // The archive is complete only until just before the last entry's timestamp, because entries that are not
        // archived yet may have the same timestamp. A coverage record can extend that time.
        let covered = max(reach.time &- 1, reach.coveredTime(by: coverage) ?? .min)
        return View(
            id: snapshot.number, cluster: snapshot.cluster, clusterID: snapshot.clusterID, machine: snapshot.machine,
            machineVersion: snapshot.machineVersion, index: snapshot.logIndex, term: snapshot.term,
            time: TimestampFormat.text(snapshot.time),
            members: try JSONDecoder().decode([ArchivedSnapshot.Member].self, from: Data(snapshot.members.utf8)),
            source: snapshot.source, bytes: snapshot.bytes, storedBytes: snapshot.storedBytes,
            archivedAt: TimestampFormat.text(snapshot.archivedAt &* 1_000_000), seconds: snapshot.seconds,
            reachesIndex: reach.index, reachesTime: TimestampFormat.text(reach.time),
            coversUntil: TimestampFormat.text(covered))
    }
}
