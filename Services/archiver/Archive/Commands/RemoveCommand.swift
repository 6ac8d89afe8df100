import ArgumentParser
import FlotillaCommandLine

struct RemoveCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "remove", abstract: "Removes all snapshots and logs of one cluster from an archive.",
        discussion: """
            Use this command for a deleted cluster, whose last snapshot is otherwise kept forever. The removal can't \
            be undone. If the cluster is still running, an archiver will archive it again.
            """)

    @Option(help: "The name of the cluster.") var cluster: String
    @Option(help: "The cluster ID, as shown by `list`. Required if several clusters have the same name.")
    var id: String?
    @OptionGroup var archive: ArchiveOptions

    private struct View: Encodable {
        var cluster: String
        var clusterID: String
        var snapshots: Int
        var logs: Int
    }

    func execute(_ context: ControlContext) async throws {
        try await archive.withDatabase(context, for: .changing) { database in
            let identity = try database.snapshots(ofOne: cluster, identity: id)[0].clusterID
            let removed = try database.remove(identity: identity)
            while try database.shrink() {}
            switch archive.output {
            case .json:
                try context.json(
                    View(cluster: cluster, clusterID: identity, snapshots: removed.snapshots, logs: removed.logs))
            case .text:
                context.output.line(
                    "removed \(removed.snapshots) snapshots and \(removed.logs) stretches of logs of \(cluster) (\(identity))"
                )
            }
        }
    }
}
