import ArgumentParser
import FlotillaCommandLine
import FlotillaStorage
import FlotillaWire
import Foundation

struct ShowCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "show", abstract: "Prints a backup's latest snapshot and the log entries after it as JSON.",
        discussion: """
            The state is the first line, and each entry is another line. Data that is not encoded with Codable is shown in \
            hexadecimal.
            """)

    @Option(help: ArgumentHelp("The archived cluster.", valueName: "cluster")) var from: String?
    @Option(help: "The cluster ID, as shown by `list`. Required if several clusters have the same name.") var id:
        String?
    @Option(help: "The number of the snapshot to start from, as shown by `list`.") var snapshot: Int64?
    @Option(
        help: ArgumentHelp("A directory under a node's `discarded`, instead of the archive.", valueName: "directory"))
    var discarded: String?
    @Option(help: ArgumentHelp("The last entry to print (default: the newest).", valueName: "index")) var toIndex:
        UInt64?
    @OptionGroup var archive: ArchiveOptions

    func validate() throws {
        guard (from != nil || snapshot != nil) != (discarded != nil) else {
            throw ValidationError("specify either --from or --snapshot, or else --discarded")
        }
        guard (1...Limits.position).contains(toIndex ?? 1) else {
            throw ValidationError("--to-index is not a log index")
        }
    }

    func execute(_ context: ControlContext) async throws {
        let target = toIndex.map { RestoreTarget.index(LogIndex($0)) }
        if let discarded {
            let path = URL(fileURLWithPath: discarded).standardizedFileURL.path
            let server = try await DiscardedServer(in: path, files: AsyncFiles())
            return try await print(DiscardedSource(server, to: target), to: context.output)
        }
        try await archive.withDatabase(context) { database in
            let plan = try RestorePlan(database, snapshot: snapshot, of: from, identity: id, to: target ?? .latest)
            try await print(ArchivedSource(database: database, plan: plan), to: context.output)
        }
    }

    private func print(_ source: some RestoreSource, to output: ControlOutput) async throws {
        if source.snapshot != nil {
            var state: StatePrinter?
            _ = try await source.readSnapshot { _, check in
                guard let metadata = check.metadata else { return }
                state =
                    state
                    ?? StatePrinter(
                        index: metadata.index, term: metadata.term, time: metadata.time,
                        version: metadata.machineVersion, to: output)
                for case .state(let chunk) in check.drainPieces() { try state?.print(chunk) }
            }
            try state?.finish()
        }
        let first = (source.snapshot?.index ?? .zero).next
        var entries = EntryPrinter(from: first, through: LogIndex(toIndex ?? Limits.position), to: output)
        try await source.readLog { chunk in
            try entries.print(chunk)
            return !entries.isAtEnd
        }
    }
}
