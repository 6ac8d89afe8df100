import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaServing
import FlotillaStorage
import FlotillaText
import FlotillaWire
import Foundation

struct RestoreCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "restore",
        abstract: "Creates new clusters from an archive, or from the data that a node has kept of a deleted member.",
        discussion: """
            By default, a cluster is restored to its latest archived state. --to-index and --to-time select an earlier \
            state, and a time that the archive does not cover is rejected. --snapshot without these options restores \
            only that snapshot. All data is verified first.

            With --discarded, the cluster is restored from the files of a deleted member, which a node keeps for 7 \
            days by default. `flotilla-archiver discarded` lists these members. No archive is needed.

            With --all, every cluster that was not deleted is restored with its original name and size, to its latest \
            state or to its state at --to-time. If the command is interrupted or some clusters fail, run it again. To correct a \
            restore to the wrong point, run it again with --replace.

            With --etcd-snapshot, the keys and leases of etcd are imported.

            A backup is loaded on one node before anything is deleted, so an interrupted restore either completes by \
            itself or changes nothing. A copy of an application's state machine under another name is frozen: it only \
            answers queries until you run `flotilla cluster unfreeze`.
            """)

    @Option(help: "The nodes to connect to, separated by commas (default 127.0.0.1:7401).") var endpoints: [String] = []
    @Option(help: "The directory with the certificate for connecting to nodes (see 'flotilla certs').")
    var certsDir: String?
    @Option(help: "The number of the snapshot to start from, as shown by `list`.") var snapshot: Int64?
    @Option(help: ArgumentHelp("The archived cluster to restore, if --snapshot is not given.", valueName: "cluster"))
    var from: String?
    @Option(help: "The cluster ID, as shown by `list`. Required if several clusters have the same name.")
    var id: String?
    @Option(help: ArgumentHelp("The directory in which a node keeps a deleted member.", valueName: "directory"))
    var discarded: String?
    @Option(help: ArgumentHelp("The last entry to restore, or 'latest' (the default).", valueName: "index"))
    var toIndex: String?
    @Option(help: ArgumentHelp("The time to restore to, as in 2026-11-22T10:15:30Z.", valueName: "time"))
    var toTime: String?
    @Option(help: "The name of the new cluster.") var cluster: String?
    @Option(
        help: """
            Pin the new members to these nodes, separated by commas. By default, a replacement is placed like the old \
            cluster, and the fleet places any other cluster. With --all, the nodes to choose from.
            """)
    var members: [String] = []
    @Flag(help: "Restore all clusters.") var all = false
    @Option(help: "With --all, restore only these clusters, separated by commas.") var clusters: [String] = []
    @Option(
        help: ArgumentHelp(
            "Restore from a directory of files saved by --copy-command, instead of from the archive.",
            valueName: "directory"))
    var copies: String?
    @Flag(
        help: """
            Advance a tree's revision beyond any revision that it may have had, which discards its history. This is the \
            default unless the tree is restored under a new name.
            """)
    var raise = false
    @Flag(help: "Keep a tree's archived revision and history. Its clients may then see a revision twice.")
    var keepRevisions = false
    @Flag(
        help: """
            Replace a cluster that already has the name, once the backup is loaded beside it. With --all, also restore \
            clusters whose earlier restore was deleted.
            """)
    var replace = false
    @Flag(help: "With --replace, delete the old cluster before the backup is loaded, if both do not fit.")
    var deleteFirst = false
    @Flag(help: "Let a copy under another name take commands, fire timers and call handlers at once.") var live = false
    @Flag(help: "Verify the backup, check the nodes with estimated sizes, and change nothing.") var dryRun = false
    @OptionGroup(title: "Importing from etcd") var etcd: EtcdOptions
    @OptionGroup var archive: ArchiveOptions

    private struct View: Encodable {
        var cluster: String
        var members: [String]
        var snapshot: Int64?
        var index: UInt64
        /// The timestamp that the leader wrote into the last restored entry.
        var time: String
    }

    private struct Estimate: Encodable {
        var cluster: String
        var members: [String]
        var memoryBytes: Int
        var diskBytes: Int
        var logBytes: Int
    }

    func validate() throws {
        guard toIndex == nil || toTime == nil else {
            throw ValidationError("--to-index can't be used with --to-time")
        }
        guard !raise || !keepRevisions else { throw ValidationError("--raise can't be used with --keep-revisions") }
        guard replace || !deleteFirst else { throw ValidationError("--delete-first requires --replace") }
        guard copies == nil || archive.database == nil && discarded == nil else {
            throw ValidationError("--copies can't be used with --database or --discarded")
        }
        do {
            if etcd.etcdSnapshot != nil {
                try validateImport()
            } else if all {
                try validateAll()
            } else {
                try validateOne()
            }
            let nodes = try nodes()
            guard members.isEmpty || !nodes.isEmpty, Set(nodes).count == nodes.count,
                all || nodes.count <= Limits.members
            else {
                throw ValidationError("--members: 1 to \(Limits.members) different nodes are needed")
            }
        } catch let error as NameError { throw ValidationError("\(error)") }
        _ = try target()
    }

    private func validateOne() throws {
        if discarded != nil {
            guard snapshot == nil, from == nil, id == nil else {
                throw ValidationError("--discarded can't be used with --snapshot, --from or --id")
            }
        } else if snapshot == nil, from == nil {
            throw ValidationError("--snapshot, --from, --discarded or --all is needed")
        }
        guard clusters.isEmpty else { throw ValidationError("--clusters requires --all") }
        _ = try newName()
    }

    func newName() throws -> ClusterName {
        guard let cluster else { throw ValidationError("--cluster is needed") }
        return try ClusterName(cluster)
    }

    func nodes() throws -> [NodeName] { try TypedText.list(members.joinedList ?? "").map { try NodeName($0) } }

    var options: Restoration.Options {
        Restoration.Options(
            raisesRevision: raise || keepRevisions ? raise : nil, replaces: replace, deletesFirst: deleteFirst,
            isLive: live)
    }

    func target() throws -> RestoreTarget {
        if let toIndex {
            if toIndex == "latest" { return .latest }
            guard let index = UInt64(toIndex), index > 0, index <= Limits.position else {
                throw ValidationError("--to-index '\(toIndex)' is not a log index")
            }
            return .index(LogIndex(index))
        }
        guard let toTime else { return snapshot == nil ? .latest : .snapshot }
        guard let time = TimestampFormat.parse(toTime) else {
            throw ValidationError("--to-time '\(toTime)' is not a time from 1970 to 2261, as in 2026-11-22T10:15:30Z")
        }
        return .time(time)
    }

    func execute(_ context: ControlContext) async throws {
        if let path = etcd.etcdSnapshot { return try await importSnapshot(at: path, context) }
        if let discarded {
            if archive.database != nil { context.errors.line("note: --database is not used with --discarded") }
            let path = URL(fileURLWithPath: discarded).standardizedFileURL.path
            let server = try await DiscardedServer(in: path, files: AsyncFiles())
            let source = try DiscardedSource(server, to: toIndex == nil && toTime == nil ? nil : try target())
            try await source.checkMoment()
            if let lack = server.lack, source.target == .latest {
                context.note("entries after \(server.lastIndex) are missing from the restore: \(lack)")
            }
            return try await restore(source, snapshot: nil, context)
        }
        guard let copies else {
            return try await archive.withDatabase(context) { try await restore(from: $0, context) }
        }
        let folder = try CopyFolder(at: copies) { files in
            if files > 0, files % 5_000 == 0 { context.errors.line("\(files) files are read") }
        }
        if let first = folder.foreignFiles.first {
            context.note("ignoring \(folder.foreignFiles.count) files that are not backup copies, such as \(first)")
        }
        if toTime != nil { context.note("restoring the latest state that the copies contain at or before that time") }
        try await restore(from: folder, context)
    }

    private func restore(from backups: any Backups, _ context: ControlContext) async throws {
        if all { return try await restoreAll(from: backups, context) }
        let plan = try RestorePlan(backups, snapshot: snapshot, of: from, identity: id, to: try target())
        for note in try plan.notes(backups) { context.note(note) }
        let source = ArchivedSource(database: backups, plan: plan)
        try await restore(source, snapshot: copies == nil ? plan.snapshot.number : nil, context)
    }

    private func restore(_ source: any RestoreSource, snapshot: Int64?, _ context: ControlContext) async throws {
        // Inside the closure, these two calls crash the optimiser of Swift 6.3.1.
        let (name, nodes) = (try newName(), try nodes())
        try await withClient(context) { client in
            let restoration = Restoration(client: client, source: source, name: name, options: options) {
                context.errors.line($0)
            }
            guard !dryRun else { return try show(try await restoration.dryRun(on: nodes), context) }
            try show(try await restoration.run(on: nodes), of: source, snapshot: snapshot, context)
            guard restoration.isFrozen else { return }
            context.note(
                "\(name) is frozen, and only answers queries. To make it live, run \(command: "flotilla cluster unfreeze \(name)")"
            )
        }
    }

    static let dryRunNote =
        "nothing was changed. The sizes are estimates, and a state often needs more memory than its snapshot"

    func show(_ setting: Restoration.Setting, _ context: ControlContext) throws {
        let (cluster, members) = (try newName().description, setting.placement.nodes.map(\.description))
        let needs = setting.verified.needs
        switch archive.output {
        case .json:
            try context.json(
                Estimate(
                    cluster: cluster, members: members, memoryBytes: needs.size.memoryBytes,
                    diskBytes: needs.size.diskBytes, logBytes: needs.logBytes))
        case .text: context.output.line("\(cluster): checked on \(members.joined(separator: ", ")): \(needs.estimate)")
        }
        context.note(Self.dryRunNote)
    }

    func withClient<Value>(
        _ context: ControlContext, _ body: (FlotillaClient) async throws -> Value
    ) async throws -> Value {
        let settings = ServiceSettings(environment: context.environment)
        var configuration = ClientConfiguration()
        configuration.certsDirectory = settings.text("certs-dir", certsDir)
        let client = try await FlotillaClient.connect(
            to: try settings.endpoints(endpoints), configuration: configuration)
        do {
            let value = try await body(client)
            await client.shutdown()
            return value
        } catch {
            await client.shutdown()
            throw error
        }
    }

    private func show(
        _ restored: Restoration.Outcome, of source: any RestoreSource, snapshot: Int64?, _ context: ControlContext
    ) throws {
        let last = restored.end
        let (cluster, time) = (try newName().description, TimestampFormat.text(Int64(clamping: last.time)))
        switch archive.output {
        case .json:
            let names = restored.voters.map(\.description)
            try context.json(
                View(cluster: cluster, members: names, snapshot: snapshot, index: last.index.rawValue, time: time))
        case .text:
            let origin = snapshot.map { "snapshot \($0)" } ?? source.label
            context.output.line(
                "restored \(cluster) from \(origin), through entry \(last.index) of \(source.name), written at \(time)"
            )
        }
    }
}
