import ArgumentParser
import FlotillaCommandLine
import FlotillaServing
import FlotillaText
import FlotillaWire
import GRDB
import Logging

/// The entry point of the `flotilla-archiver` command-line tool.
///
/// Results are written to the context's output, and all other messages to its error output. Exit codes: 0 success; 1
/// rejected, not found, or corrupted data; 2 invalid usage; 3 the outcome is unknown; 4 no leader or no connection; 5
/// the output could not be written.
package enum ArchiverCommandLine {
    /// Parses the arguments and runs the selected subcommand.
    ///
    /// - Parameter arguments: the command-line arguments, without the executable's name.
    /// - Returns: the exit code.
    package static func run(_ arguments: [String], in context: ControlContext = .process) async -> Int32 {
        await CommandRunner.run(ArchiverCommand.self, arguments, in: context) { error in
            var failure = failure(for: error)
            failure.code = code(of: error)
            return failure
        }
    }

    /// Runs the tool as the current process and returns its exit code. The `run` subcommand is a service and ignores
    /// SIGHUP. The other subcommands exit when their terminal closes.
    package static func main(_ arguments: [String]) async -> Int32 {
        guard arguments.first == RunCommand.configuration.commandName else { return await run(arguments) }
        ServiceProgram.ignoreHangups()
        var context = ControlContext.process
        let option = TypedArguments(arguments).values(of: "--log-format").last
        let format = LogFormat(rawValue: ServiceSettings().text("log-format", option) ?? "") ?? .text
        context.noteLine = { format.reportLine($0, .warning, of: .archiver) }
        context.failureLine = { format.reportLine($0, .error, of: .archiver) }
        return await run(arguments, in: context)
    }

    private static func failure(for error: any Error) -> ControlFailure {
        switch error {
        case let error as ServiceSettingError: ControlFailure(ControlFailure.usage, error.description)
        case let error as ArchiveError where error.code == .invalid:
            ControlFailure(ControlFailure.usage, error.description)
        case let error as RestoreFailure: error.controlFailure
        case let error as DatabaseError where error.resultCode == .SQLITE_FULL:
            ControlFailure(ControlFailure.refused, "\(error). Free 8 MiB on the archive's disk, and try again")
        default: ControlFailure(error)
        }
    }

    private static func code(of error: any Error) -> FailureCode {
        switch error {
        case let error as RestoreFailure: code(of: error.cause)
        case let error as ArchiveError:
            switch error.code {
            case .notFound: .notFound
            case .corrupted, .badSource, .different: .corrupted
            case .invalid: .usage
            case .full: FailureCode(.noRoom)
            case .file, .notAnArchive: .fileError
            }
        case DatabaseError.SQLITE_FULL: FailureCode(.noRoom)
        case DatabaseError.SQLITE_CORRUPT: .corrupted
        case is DatabaseError: .fileError
        default: failure(for: error).code
        }
    }
}

struct ArchiverCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "flotilla-archiver",
        abstract: "Backs up clusters to an SQLite database (the archive), and restores clusters from the archive.",
        discussion: """
            You can also set --database, --endpoints, --keep, --keep-days and all options of `run` with environment \
            variables: FLOTILLA_ followed by the option's name in upper case, as in FLOTILLA_KEEP_DAYS.

            Exit codes: 0 success; 1 rejected, not found, or corrupted data; 2 invalid usage; 3 the outcome is \
            unknown; 4 no leader or no connection; 5 the output could not be written.
            """,
        version: Release.currentVersion,
        subcommands: [
            RunCommand.self, ListCommand.self, VerifyCommand.self, PruneCommand.self, RemoveCommand.self,
            ExportCommand.self, ShowCommand.self,
            RestoreCommand.self, DiscardedCommand.self,
        ])
}

/// The options that select the archive and the output format.
struct ArchiveOptions: ParsableArguments {
    @Option(help: ArgumentHelp("The archive file.", valueName: "file")) var database: String?

    @Option(help: ArgumentHelp("The output format: text or json.", valueName: "format"))
    var output: OutputFormat = .text

    /// Returns the archive's path, from the option or the environment.
    static func path(_ option: String?, _ settings: ServiceSettings) throws -> String {
        guard let path = try settings.path("database", option) else {
            throw ServiceSettingError("database", "no archive file was given")
        }
        // SQLite would interpret `file:…` as a URI and `:memory:` as an in-memory database, so prefix them with `./`.
        return path.hasPrefix("file:") || path == ":memory:" ? "./" + path : path
    }

    /// Opens the archive, passes it to `body`, and closes the archive afterwards.
    func withDatabase<Value>(
        _ context: ControlContext, for purpose: ArchiveDatabase.Purpose = .reading,
        _ body: (ArchiveDatabase) async throws -> Value
    ) async throws -> Value {
        let database = try ArchiveDatabase(
            path: Self.path(self.database, ServiceSettings(environment: context.environment)), for: purpose)
        defer { try? database.close() }
        return try await body(database)
    }
}
