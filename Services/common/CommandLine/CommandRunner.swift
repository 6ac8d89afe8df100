import ArgumentParser

/// A subcommand that takes its output streams and environment from a `ControlContext`.
package protocol ControlCommand: ParsableCommand {
    func execute(_ context: ControlContext) async throws
}

/// A command that inspects or repairs the fleet, and so must work while clients have used up the nodes' connections.
package protocol OperatorCommand: ControlCommand {}

/// Thrown when a child process fails. The child's exit status becomes this process's exit code. An error message is
/// printed only if the output format is JSON.
package struct ProgramEnded: Error {
    let status: Int32

    package init(status: Int32) { self.status = status }
}

/// Parses the arguments of a command-line tool, runs the selected `ControlCommand`, and reports any failure.
package struct CommandRunner {
    private let program: any ParsableCommand.Type
    private let context: ControlContext
    private let reporter: FailureReporter

    /// Runs the subcommand that `arguments` selects, and returns the exit code.
    ///
    /// - Parameters:
    ///   - program: the root command.
    ///   - notes: additional notes about unused arguments, which are printed before the subcommand runs.
    ///   - failure: converts an error into a message and an exit code.
    package static func run(
        _ program: any ParsableCommand.Type, _ arguments: [String], in context: ControlContext,
        notes: [String] = [], failure: (any Error) -> ControlFailure = { ControlFailure($0) }
    ) async -> Int32 {
        let reporter = FailureReporter(of: program, arguments, in: context)
        let runner = CommandRunner(program: program, context: context, reporter: reporter)
        let exitCode = await runner.perform(arguments, notes, failure)
        guard exitCode == 0, let error = context.output.failure else { return exitCode }
        return reporter.report(ControlFailure(ControlFailure.incomplete, "\(error)", code: .fileError))
    }

    private func perform(
        _ arguments: [String], _ notes: [String], _ failure: (any Error) -> ControlFailure
    ) async -> Int32 {
        if let unknown = UnknownCommand(in: arguments, of: program) {
            return reportUsage(unknown.message, text: unknown.description)
        }
        let command: any ParsableCommand
        do { command = try program.parseAsRoot(arguments) } catch { return report(parserError: error) }
        do {
            guard let command = command as? any ControlCommand else { return help(command) }
            try UnusedInput.check(arguments, for: command, of: program, context)
            for note in notes { context.note(note) }
            var context = context
            context.isOperator = command is any OperatorCommand
            try await command.execute(context)
            return 0
        } catch is ControlOutput.Ended {
            // The output can't be written. Return 0 here, because `run` checks `context.output.failure` and reports the
            // error.
            return 0
        } catch let child as ProgramEnded {
            let failure = ControlFailure(child.status, "the command failed or was interrupted", code: .commandFailed)
            return reporter.report(failure, text: nil)
        } catch let error as ValidationError {
            return report(parserError: error)
        } catch {
            return reporter.report(failure(error))
        }
    }

    /// Prints the help text: to standard output if the user asked for help, or as a usage error if a subcommand is
    /// missing.
    private func help(_ command: any ParsableCommand) -> Int32 {
        guard type(of: command).configuration.subcommands.isEmpty else {
            return reportUsage("A subcommand is missing.", text: program.helpMessage(for: type(of: command)))
        }
        var command = command
        do {
            try command.run()
            return 0
        } catch {
            return report(parserError: error)
        }
    }

    /// Reports an error from the argument parser, and returns the exit code. The parser also throws for `--help` and
    /// `--version`, whose text is printed as normal output.
    private func report(parserError error: any Error) -> Int32 {
        let text = program.fullMessage(for: error)
        guard program.exitCode(for: error).isSuccess else {
            return reportUsage(program.message(for: error), text: text)
        }
        context.output.line(text)
        return 0
    }

    private func reportUsage(_ message: String, text: String) -> Int32 {
        reporter.report(ControlFailure(ControlFailure.usage, message), text: text)
    }
}
