import ArgumentParser
import FlotillaCommandLine
import FlotillaText
import FlotillaWire
import Synchronization

/// The implementation of `restore --all`, which restores every cluster in the backup.
extension RestoreCommand {
    func validateAll() throws {
        guard snapshot == nil, from == nil, id == nil, discarded == nil, cluster == nil else {
            throw ValidationError("--all can't be used with --snapshot, --from, --id, --discarded or --cluster")
        }
        guard toIndex ?? "latest" == "latest" else {
            throw ValidationError("--all can't be used with --to-index NUMBER; use --to-time")
        }
        guard try wantedNames()?.isEmpty != true else { throw ValidationError("--clusters names no cluster") }
    }

    private func wantedNames() throws -> Set<ClusterName>? {
        try clusters.joinedList.map { Set(try TypedText.list($0).map { try ClusterName($0) }) }
    }

    func restoreAll(from backups: any Backups, _ context: ControlContext) async throws {
        let names = try wantedNames()
        var moment: UInt64?
        if toTime != nil, case .time(let time) = try target() { moment = time }
        let count = Mutex(0)
        let isText = archive.output == .text
        let outcomes = try await withClient(context) { client in
            try await FleetRestoration(
                client: client, backups: backups, moment: moment, options: options,
                isDryRun: dryRun,
                report: { context.errors.line($0) }
            ).run(names, on: try members.isEmpty ? nil : nodes()) { outcome, total in
                // Print while holding the lock, so that the lines appear in the order of their numbers.
                count.withLock { count in
                    count += 1
                    (isText ? context.output : context.errors).line("[\(count)/\(total)] \(outcome.line)")
                }
            }
        }
        let summary = FleetRestoration.Outcome.Result.allCases.filter { $0 != (dryRun ? .restored : .checked) }.map {
            result in
            "\(outcomes.count { $0.result == result }) \(result.rawValue)"
        }
        if isText { context.output.line(summary.joined(separator: ", ")) } else { try context.json(outcomes) }
        if dryRun { context.note(Self.dryRunNote) }
        let failed = outcomes.filter { $0.result == .failed }
        guard !failed.isEmpty else { return }
        var failure = ControlFailure(
            ControlFailure.refused,
            "\(failed.count) of \(outcomes.count) clusters \(dryRun ? "can't be" : "are not") restored. Remove the causes, and run the same command again"
        )
        failure.advice = failed.map(\.line).joined(separator: "\n")
        throw failure
    }
}

extension FleetRestoration.Outcome {
    fileprivate var line: String {
        var text = "\(cluster): \(result.rawValue)"
        if result != .failed {
            if let index, let time { text += " through entry \(index), written at \(time)," }
            if let members { text += " on \(members.joined(separator: ", "))" }
        }
        return VisibleText.line(text + (note.map { ": \($0)" } ?? ""))
    }
}
