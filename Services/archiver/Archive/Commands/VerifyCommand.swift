import ArgumentParser
import FlotillaCommandLine

struct VerifyCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "verify",
        abstract: "Checks an archive for corruption, and checks that every snapshot can be decoded.")

    @Option(help: "Verify only the clusters with this name.") var cluster: String?
    @OptionGroup var archive: ArchiveOptions

    private struct View: Encodable {
        var snapshots: Int
        var logs: Int
        var problems: [String]
        var notes: [String]
    }

    func execute(_ context: ControlContext) async throws {
        try await archive.withDatabase(context) { database in
            let findings = try await Verification(database: database).run(of: cluster)
            if let cluster, findings.snapshots == 0, findings.problems.isEmpty {
                throw ArchiveError(.notFound, "the archive has no snapshot of \(cluster)")
            }
            switch archive.output {
            case .json:
                try context.json(
                    View(
                        snapshots: findings.snapshots, logs: findings.logs, problems: findings.problems,
                        notes: findings.notes))
            case .text:
                for problem in findings.problems { context.output.line(problem) }
                for note in findings.notes { context.output.line("note: \(note)") }
                context.output.line(
                    "\(findings.snapshots) snapshots and \(findings.logs) stretches of logs verified, "
                        + "\(findings.problems.count) problems")
            }
            guard findings.problems.isEmpty else {
                throw ControlFailure(
                    ControlFailure.refused, "the archive is corrupted: \(findings.problems[0])", code: .corrupted)
            }
        }
    }
}
