import ArgumentParser
import FlotillaText

/// The usage error for an unknown word in a position where a subcommand is expected.
///
/// The argument parser's own error is misleading: it complains about the first option after the word, or calls the word
/// an unexpected argument.
struct UnknownCommand: CustomStringConvertible {
    private let word: String
    /// The commands that precede the unknown word, beginning with the executable's name.
    private let parents: [String]
    private let guess: String?

    /// Finds the first unknown subcommand in `arguments`.
    ///
    /// - Returns: `nil` if all subcommands exist.
    init?(in arguments: [String], of program: any ParsableCommand.Type) {
        var command = program
        var parents = [program._commandName]
        for word in arguments {
            let commands = command.configuration.subcommands
            guard !commands.isEmpty, !word.hasPrefix("-"), word != "help" else { return nil }
            guard let next = commands.first(where: { Self.names(of: $0).contains(word) }) else {
                self.word = word
                self.parents = parents
                guess = TypedText.closest(to: word, of: commands.flatMap { Self.names(of: $0) })
                return
            }
            command = next
            parents.append(word)
        }
        return nil
    }

    var message: String {
        let question = guess.map { " Did you mean '\($0)'?" } ?? ""
        return "Unknown command '\(word)'.\(question)"
    }

    var description: String {
        "Error: \(message)\n  See '\(parents.joined(separator: " ")) --help'."
    }

    private static func names(of command: any ParsableCommand.Type) -> [String] {
        [command._commandName] + command.configuration.aliases
    }
}
