import ArgumentParser
import FlotillaCommandLine
import FlotillaStorage
import Synchronization

struct DoctorCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "doctor",
        abstract: "Checks a stopped node's data directory for corruption and other problems.",
        discussion: """
            The command reads all data and changes nothing. Each output line is a problem or a note, with the file and \
            offset, the affected member and log entries, and the recommended action. The last line is a summary.

            Exits with 0 if there are no problems, with 1 if there are problems or a running node is using the \
            directory, and with 2 for invalid usage.
            """)

    @Argument(help: ArgumentHelp("The node's data directory.", valueName: "data-dir")) var directory: String
    @Option(
        help: ArgumentHelp(
            "The directory of the write-ahead log, if the node sets wal-data-dir.", valueName: "dir"))
    var walDir: String?
    @Option(help: ArgumentHelp("The output format: text or json.", valueName: "format"))
    var output: OutputFormat = .text

    func validate() throws {
        guard !directory.isEmpty, walDir?.isEmpty != true else {
            throw ValidationError("the path of a directory is empty")
        }
    }

    func execute(_ context: ControlContext) async throws {
        let doctor = Doctor(
            dataDirectory: Self.trimmed(directory), walDirectory: walDir.map(Self.trimmed), files: AsyncFiles())
        let summary = output == .json ? try await json(doctor, context) : try await text(doctor, context)
        guard summary.problems == 0 else {
            throw ControlFailure(
                ControlFailure.refused, "\(summary.problems.counted("problem")) in \(Self.trimmed(directory))",
                code: .corrupted)
        }
    }

    private func text(_ doctor: Doctor, _ context: ControlContext) async throws -> DoctorSummary {
        let summary = try await examine(doctor) { context.output.line($0.description) }
        context.output.line(
            "\(summary.files.counted("file")) with \(summary.bytes.counted("byte")), "
                + "\(summary.servers.counted("server")), \(summary.entries.counted("entry", "entries")) verified, "
                + "\(summary.problems.counted("problem")), \(summary.notes.counted("note"))")
        return summary
    }

    private func json(_ doctor: Doctor, _ context: ControlContext) async throws -> DoctorSummary {
        let collector = FindingCollector()
        let summary = try await examine(doctor) { collector.add($0) }
        try context.json(DoctorView(Self.trimmed(directory), collector.findings, summary))
        return summary
    }

    /// Checks the data directory, and passes each finding to `tell`. An error that prevents the check is rethrown with
    /// the matching exit code.
    private func examine(
        _ doctor: Doctor, _ tell: @escaping @Sendable (Finding) -> Void
    ) async throws -> DoctorSummary {
        do throws(StorageError) { return try await doctor.examine(tell) } catch {
            throw ControlFailure(
                error.code == .locked ? ControlFailure.refused : ControlFailure.usage, error.message)
        }
    }

    /// Removes trailing slashes, so that paths are printed in their usual form.
    private static func trimmed(_ path: String) -> String {
        var path = path[...]
        while path.count > 1, path.last == "/" { path.removeLast() }
        return String(path)
    }
}

/// Collects the findings of `doctor` for JSON output.
private final class FindingCollector: Sendable {
    private let all = Mutex<[Finding]>([])
    var findings: [Finding] { all.withLock { $0 } }
    func add(_ finding: Finding) { all.withLock { $0.append(finding) } }
}

extension BinaryInteger {
    /// Returns the number followed by a noun in the singular or plural, as in "3 files".
    func counted(_ one: String, _ many: String? = nil) -> String {
        "\(self) \(self == 1 ? one : many ?? one + "s")"
    }
}
