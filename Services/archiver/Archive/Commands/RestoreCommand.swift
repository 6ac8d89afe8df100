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
        abstract: "Makes a new cluster of what is archived of another, or of what a node has kept of it.",
        discussion: """
            It begins with a snapshot. With --to-index or --to-time it goes on with the archived log after that, through an \
            entry or a moment; without --snapshot it begins with the newest snapshot of --from that is not after that. \
            A moment that the archive does not cover is refused. Everything is verified first. \
            A cluster that is restored as it was in a snapshot is compared with that.

            With --discarded it is made of a deleted server, which its node keeps for some days. `flotilla-archiver \
            discarded` lists these. No archive is needed.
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
    @Option(help: "The name of the new cluster.") var cluster: String
    @Option(help: "The nodes that are to have a member, separated by commas.") var members: String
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
        if discarded != nil {
            guard snapshot == nil, from == nil, id == nil else {
                throw ValidationError("--discarded excludes --snapshot, --from and --id")
            }
        } else if snapshot == nil, from == nil {
            throw ValidationError("--snapshot, --from or --discarded is needed")
        }
        do {
            _ = try ClusterName(cluster)
            guard try Set(nodes()).count == nodes().count, try !nodes().isEmpty, try nodes().count <= Limits.members
            else {
                throw ValidationError("--members: 1 to \(Limits.members) different nodes are needed")
            }
        } catch let error as NameError { throw ValidationError("\(error)") }
        _ = try target()
    }

    private func nodes() throws -> [NodeName] { try TypedText.list(members).map { try NodeName($0) } }

    private func target() throws -> RestoreTarget {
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
            let last = try await restore(source, context)
            return try show(last, of: source, snapshot: nil, context)
        }
        try await archive.withDatabase(context) { database in
            let plan = try RestorePlan(database, snapshot: snapshot, of: from, identity: id, to: try target())
            let source = ArchivedSource(database: database, plan: plan)
            let last = try await restore(source, context)
            try show(last, of: source, snapshot: plan.snapshot.number, context)
        }
    }

    private func restore(_ source: any RestoreSource, _ context: ControlContext) async throws -> Restoration.End {
        let settings = ServiceSettings(environment: context.environment)
        var configuration = ClientConfiguration()
        configuration.certsDirectory = settings.text("certs-dir", certsDir)
        let client = try await FlotillaClient.connect(
            to: try settings.endpoints(endpoints), configuration: configuration)
        do {
            let last = try await Restoration(
                client: client, source: source, name: try ClusterName(cluster), nodes: try nodes(),
                raisesRevision: raise,
                report: { context.errors.line($0) }
            ).run()
            await client.shutdown()
            return last
        } catch {
            await client.shutdown()
            throw error
        }
    }

    private func show(
        _ last: Restoration.End, of source: any RestoreSource, snapshot: Int64?, _ context: ControlContext
    ) throws {
        let time = TimestampFormat.text(Int64(clamping: last.time))
        switch archive.output {
        case .json:
            let names = try nodes().map(\.description)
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
