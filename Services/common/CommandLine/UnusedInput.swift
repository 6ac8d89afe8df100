import ArgumentParser
import FlotillaText

/// Detects options and environment variables that a command was given but does not use.
enum UnusedInput {
    /// Prints a note for each unused option or variable.
    ///
    /// - Throws: `ControlFailure` if the input is not valid UTF-8, or if `--cluster` or `--id` is repeated with
    ///   different values.
    static func check(
        _ arguments: [String], for command: any ParsableCommand, of program: any ParsableCommand.Type,
        _ context: ControlContext
    ) throws {
        let reader = program.configuration.commandName.flatMap { VariableReader(rawValue: $0) }
        do {
            try TypedArguments.checkEncoding()
            try reader?.checkEncoding()
        } catch { throw ControlFailure(ControlFailure.usage, error.description) }
        let typed = TypedArguments(arguments)
        for option in ["--cluster", "--id"] where Set(typed.values(of: option)).count > 1 {
            throw ControlFailure(ControlFailure.usage, "\(option) is given more than once, for different clusters")
        }
        let notes =
            typed.notes(repeatable: repeatableOptions(of: command)) + (reader?.notes(on: context.environment) ?? [])
        for note in notes { context.note(note) }
    }

    /// Returns the options that may be repeated: the command's `[String]` options, and `--set` of `MachineOptions`.
    private static func repeatableOptions(of command: any ParsableCommand) -> Set<String> {
        let lists = Mirror(reflecting: command).children.filter { $0.value is Option<[String]> }.compactMap(\.label)
        // The parser derives the name --data-dir from the property wrapper _dataDir.
        let names = lists.map { $0.dropFirst().map { $0.isUppercase ? "-\($0.lowercased())" : "\($0)" }.joined() }
        return Set(names.map { "--\($0)" } + ["--set"])
    }
}
