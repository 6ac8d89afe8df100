import ArgumentParser
import FlotillaCommandLine
import FlotillaServing
import Foundation

struct PruneCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "prune",
        abstract: "Removes old snapshots from an archive, and the log entries that precede the remaining snapshots.",
        discussion: """
            The newest snapshot of each cluster is always kept; use `remove` to delete it. Pruning works even when the \
            disk is full.
            """
    )

    @Option(help: "The number of snapshots to keep for each cluster (default 10).") var keep: String?
    @Option(help: "The maximum number of days of history to keep (default: no limit).") var keepDays: String?
    @OptionGroup var archive: ArchiveOptions

    private struct View: Encodable {
        var snapshots: Int
        var logs: Int
    }

    func execute(_ context: ControlContext) async throws {
        let settings = ServiceSettings(environment: context.environment)
        let count = try settings.number("keep", keep, in: 1...1_000_000) ?? Retention.defaultCount
        let days = try settings.number("keep-days", keepDays, in: 0.0...36_500)
        try await archive.withDatabase(context, for: .changing) { database in
            let before = days.map { Date.now.addingTimeInterval(-$0 * 86_400).milliseconds }
            let pruned = try database.prune(Retention(count: count, archivedBefore: before))
            while try database.shrink() {}
            switch archive.output {
            case .json: try context.json(View(snapshots: pruned.snapshots, logs: pruned.logs))
            case .text:
                context.output.line("removed \(pruned.snapshots) snapshots and \(pruned.logs) stretches of logs")
            }
        }
    }
}
