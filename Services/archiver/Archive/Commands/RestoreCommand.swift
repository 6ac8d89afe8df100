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
        abstract: "Makes new clusters of what is archived, or of what a node has kept of a deleted one.",
        discussion: """
            It begins with a snapshot. With --to-index or --to-time it goes on with the archived log after that, through an \
            entry or a moment; without --snapshot it begins with the newest snapshot of --from that is not after that. \
            A moment that the archive does not cover is refused. Everything is verified first. \
            A cluster that is restored as it was in a snapshot is compared with that.

            With --discarded it is made of a deleted server, which its node keeps for some days. `flotilla-archiver \
            discarded` lists these. No archive is needed.

            With --all it restores every cluster that was not deleted, under its name and with its size: its latest state, or \
            that of --to-time. If it is interrupted or some clusters fail, run it again.
            """)

    @Option(help: "Nodes to connect to (default 127.0.0.1:7401).") var endpoints: String?
    @Option(help: "The certificate to show to nodes (see 'flotilla certs').") var certsDir: String?
    @Option(help: "The number of the snapshot to begin with.") var snapshot: Int64?
    @Option(help: ArgumentHelp("The archived cluster, where no snapshot is named.", valueName: "cluster")) var from:
        String?
    @Option(help: "The identity of that cluster, if several have its name; `list` shows it.") var id: String?
    @Option(help: ArgumentHelp("The directory in which a node keeps a deleted server.", valueName: "directory"))
    var discarded: String?
    @Option(help: ArgumentHelp("The last entry to restore, or 'latest'.", valueName: "index")) var toIndex: String?
    @Option(help: ArgumentHelp("The last moment to restore, as in 2026-11-22T10:15:30Z.", valueName: "time"))
    var toTime: String?
    @Option(help: "The name of the new cluster.") var cluster: String?
    @Option(
        help:
            "The nodes that are to have a member, separated by commas. With --all, those to choose from (default all).")
    var members: String?
    @Flag(help: "Restore all clusters.") var all = false
    @Option(help: "With --all: only these clusters, separated by commas.") var clusters: String?
    @Option(
        help: ArgumentHelp(
            "A folder with what the copy command has taken, in place of the archive.", valueName: "directory"))
    var copies: String?
    @Flag(help: "Raise a tree's revision above all that it may have had. That drops its history. Gateways need it.")
    var raise = false
    @OptionGroup var archive: ArchiveOptions

    private struct View: Encodable {
        var cluster: String
        var members: [String]
        var snapshot: Int64?
        var index: UInt64
        /// The leader's clock in that entry.
        var time: String
    }

    func validate() throws {
        guard toIndex == nil || toTime == nil else {
            throw ValidationError("--to-index and --to-time exclude each other")
        }
        guard copies == nil || archive.database == nil && discarded == nil else {
            throw ValidationError("--copies excludes --database and --discarded")
        }
        do {
            if all { try validateAll() } else { try validateOne() }
            let nodes = try nodes()
            guard members == nil || !nodes.isEmpty, Set(nodes).count == nodes.count,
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
                throw ValidationError("--discarded excludes --snapshot, --from and --id")
            }
        } else if snapshot == nil, from == nil {
            throw ValidationError("--snapshot, --from, --discarded or --all is needed")
        }
        guard clusters == nil else { throw ValidationError("--clusters goes with --all") }
        guard members != nil else { throw ValidationError("--members is needed") }
        _ = try newName()
    }

    private func newName() throws -> ClusterName {
        guard let cluster else { throw ValidationError("--cluster is needed") }
        return try ClusterName(cluster)
    }

    func nodes() throws -> [NodeName] { try TypedText.list(members ?? "").map { try NodeName($0) } }

    func target() throws -> RestoreTarget {
        if let toIndex {
            if toIndex == "latest" { return .latest }
            guard let index = UInt64(toIndex), index > 0, index <= Limits.position else {
                throw ValidationError("--to-index '\(toIndex)' is no index of an entry")
            }
            return .index(LogIndex(index))
        }
        guard let toTime else { return .snapshot }
        guard let time = TimestampFormat.parse(toTime) else {
            throw ValidationError("--to-time '\(toTime)' is no time from 1970 to 2261, as in 2026-11-22T10:15:30Z")
        }
        return .time(time)
    }

    func execute(_ context: ControlContext) async throws {
        if let discarded {
            if archive.database != nil { context.errors.line("note: --database is not used with --discarded") }
            let path = URL(fileURLWithPath: discarded).standardizedFileURL.path
            let server = try await DiscardedServer(in: path, files: AsyncFiles())
            let source = try DiscardedSource(server, to: toIndex == nil && toTime == nil ? nil : try target())
            try await source.checkMoment()
            let restored = try await restore(source, context)
            return try show(restored, of: source, snapshot: nil, context)
        }
        guard let copies else {
            return try await archive.withDatabase(context) { try await restore(from: $0, context) }
        }
        let folder = try CopyFolder(at: copies) { files in
            if files > 0, files % 5_000 == 0 { context.errors.line("\(files) files are read") }
        }
        if let first = folder.foreignFiles.first {
            context.note("\(folder.foreignFiles.count) files are no copies, and are not used, such as \(first)")
        }
        if toTime != nil { context.note("copies give the last state that they have of that moment or before") }
        try await restore(from: folder, context)
    }

    private func restore(from backups: any Backups, _ context: ControlContext) async throws {
        if all { return try await restoreAll(from: backups, context) }
        let plan = try RestorePlan(backups, snapshot: snapshot, of: from, identity: id, to: try target())
        for note in try plan.notes(backups) { context.note(note) }
        let source = ArchivedSource(database: backups, plan: plan)
        let restored = try await restore(source, context)
        try show(restored, of: source, snapshot: copies == nil ? plan.snapshot.number : nil, context)
    }

    private func restore(_ source: any RestoreSource, _ context: ControlContext) async throws -> Restoration.Outcome {
        try await withClient(context) { client in
            try await Restoration(
                client: client, source: source, name: try newName(), nodes: try nodes(), raisesRevision: raise,
                report: { context.errors.line($0) }
            ).run()
        }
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
