import ArgumentParser
import FlotillaCommandLine
import FlotillaServing
import Foundation

struct PruneCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "prune",
        abstract: "Removes old snapshots from an archive, and the log entries that precede the remaining snapshots.",
        discussion: """
            With both --keep and --keep-days, a snapshot is removed if either option excludes it. The newest snapshot of each cluster is always kept; use `remove` to delete it. Pruning works even when the \
            disk is full.
            """
    )

    @Option(help: "The number of snapshots to keep for each cluster.") var keep: String?
    @Option(help: "The number of days of history to keep.") var keepDays: String?
    @Flag(help: "Print what would be removed, and change nothing.") var dryRun = false
    @OptionGroup var archive: ArchiveOptions

    private struct View: Encodable {
        var snapshots: Int
        var logs: Int
    }

    func execute(_ context: ControlContext) async throws {
        let settings = ServiceSettings(environment: context.environment)
        let count = try settings.number("keep", keep, in: 1...1_000_000)
        let days = try settings.number("keep-days", keepDays, in: 0.0...36_500)
        guard count != nil || days != nil else { throw ValidationError("--keep or --keep-days is needed") }
        let before = days.map { Date.now.addingTimeInterval(-$0 * 86_400).milliseconds }
        let retention = Retention(count: count ?? .max, archivedBefore: before)
        try await archive.withDatabase(context, for: dryRun ? .reading : .changing) { database in
            let pruned = dryRun ? try database.superfluous(by: retention) : try database.prune(retention)
            while !dryRun, try database.shrink() {}
            switch archive.output {
            case .json: try context.json(View(snapshots: pruned.snapshots, logs: pruned.logs))
            case .text:
                context.output.line(
                    "\(dryRun ? "would remove" : "removed") \(pruned.snapshots) snapshots and \(pruned.logs) stretches of logs"
                )
            }
        }
    }
}
