import ArgumentParser
import FlotillaText

/// Detects options and environment variables that a command was given but does not use.
enum UnusedInput {
    /// Prints a note for each unused variable.
    ///
    /// - Throws: `ControlFailure` if the input is not valid UTF-8, or if an option has conflicting values.
    static func check(
        _ arguments: [String], for command: any ParsableCommand, of program: any ParsableCommand.Type,
        _ context: ControlContext
    ) throws {
        let reader = program.configuration.commandName.flatMap { VariableReader(rawValue: $0) }
        do {
            try TypedArguments.checkEncoding()
            try reader?.checkEncoding()
            try TypedArguments(arguments).checkRepetitions(except: Set(repeatableOptions(of: command) + ["--set"]))
        } catch { throw ControlFailure(ControlFailure.usage, error.description) }
        for note in reader?.notes(on: context.environment) ?? [] { context.note(note) }
    }

    /// Returns the flags and the `[String]` options of a command or an option group, except those with custom names.
    private static func repeatableOptions(of arguments: Any) -> [String] {
        Mirror(reflecting: arguments).children.flatMap { label, value -> [String] in
            if let group = value as? any AnyOptionGroup { return repeatableOptions(of: group.options) }
            guard let label, value is Option<[String]> || value is Flag<Bool> else { return [] }
            // The parser derives the name --data-dir from the property wrapper _dataDir.
            return ["--" + label.dropFirst().map { $0.isUppercase ? "-\($0.lowercased())" : "\($0)" }.joined()]
        }
    }
}

private protocol AnyOptionGroup {
    var options: Any { get }
}

extension OptionGroup: AnyOptionGroup {
    fileprivate var options: Any { wrappedValue }
}
