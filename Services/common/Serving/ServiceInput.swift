import ArgumentParser
import FlotillaText
import Foundation
import Logging

/// Checks the arguments and the environment of a service for unused or invalid input, and reports why it can't start.
package struct ServiceInput {
    private let program: VariableReader
    private let repeatable: Set<String>
    /// The notes about unused input that have not been logged yet.
    package var notes: [String]
    /// The format of the lines that `report` prints.
    package var logFormat = LogFormat.text

    /// Collects notes about the unused environment variables of this process.
    ///
    /// - Parameter repeatable: the options that may be given several times.
    package init(of program: VariableReader, repeatable: Set<String>) {
        self.program = program
        self.repeatable = repeatable
        notes = program.notes(on: ProcessInfo.processInfo.environment)
    }

    /// Creates the service's settings and logger, and runs `serve`. Any error is printed as one line on standard error,
    /// and rethrown as an `ExitCode`.
    package consuming func run(
        as label: String, logLevel: String?, logFormat: String?, _ serve: (ServiceSettings, Logger) async throws -> Void
    ) async throws {
        let settings = ServiceSettings()
        self.logFormat = LogFormat(rawValue: settings.text("log-format", logFormat) ?? "") ?? .text
        do {
            try check()
            let logger = try settings.logger(label, level: logLevel, format: logFormat)
            logNotes(to: logger)
            try await serve(settings, logger)
        } catch {
            report(error)
            throw ExitCode(error is ServiceSettingError || error is TypedText.Mistake ? ServiceProgram.usage : 1)
        }
    }

    /// Throws if an argument or a variable is not UTF-8, or if an option has conflicting values.
    package func check() throws(TypedText.Mistake) {
        try TypedArguments.checkEncoding()
        try program.checkEncoding()
        try TypedArguments(CommandLine.arguments.dropFirst()).checkRepetitions(except: repeatable)
    }

    /// Logs the notes as warnings.
    package mutating func logNotes(to logger: Logger) {
        for note in notes { logger.warning("\(note)") }
        notes = []
    }

    /// Prints a fatal error as one line on standard error. Notes that have not been logged yet are printed first,
    /// because a misspelled variable may be the cause of the error.
    package func report(_ error: any Error) {
        let lines =
            notes.map { logFormat.reportLine("note: \($0)", .warning, of: program) }
            + [logFormat.reportLine("\(program.rawValue): \(error)", .error, of: program)]
        // If this write fails, there is nowhere to report it.
        try? FileHandle.standardError.write(contentsOf: Data(lines.map { $0 + "\n" }.joined().utf8))
    }
}
