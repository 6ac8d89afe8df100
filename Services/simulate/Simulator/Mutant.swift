/// A deliberate bug, made of source changes that a switch enables at run time. Mutants test whether the simulator would
/// find such bugs.
///
/// A mutant is defined in a file `NAME.mutant`:
/// ```
/// One sentence that says what the bug is.
/// rule: what is expected to catch it
/// file: path of a source, from the root of the repository
/// <<<
/// text that occurs exactly once in that file
/// ===
/// its replacement: isPlanted("NAME") ? wrong : right
/// >>>
/// ```
/// A mutant may change several files, and make several changes to each.
package struct Mutant: Equatable, Sendable {
    /// One text replacement in one source file.
    package struct Change: Equatable, Sendable {
        /// The file's path, from the root of the repository.
        package var file: String
        /// The text to replace. It must occur exactly once in the file.
        package var original: String
        /// The text that replaces `original`.
        package var replacement: String
    }

    /// The mutant's name, which is both its file name without the suffix and the argument of its `isPlanted` switch.
    package let name: String
    /// A one-sentence description of the bug.
    package let summary: String
    /// The simulator rule that is expected to detect the bug. This value is only informative.
    package let rule: String
    /// The source changes that introduce the bug, in the order in which they are applied.
    package let changes: [Change]

    /// The suffix of mutant files.
    package static let suffix = ".mutant"

    /// Parses the contents of a `.mutant` file.
    ///
    /// - Parameter name: The file's name without its suffix.
    /// - Throws: `MutantError` if the text is not in the format described for `Mutant`, or a change lacks the mutant's
    ///   own switch.
    package init(name: String, text: String) throws(MutantError) {
        var reader = MutantReader(name: name, text: text)
        (summary, rule, changes) = try reader.read()
        self.name = name
    }
}

/// An error in parsing a mutant (a deliberate bug) or inserting it into the sources.
package struct MutantError: Error, Equatable, CustomStringConvertible {
    /// The mutant's name.
    package var mutant: String
    /// A description of what is wrong with the mutant.
    package var reason: String

    /// The mutant's name, followed by the reason for the error.
    package var description: String { "mutant \(mutant): \(reason)" }

    /// Creates an error.
    package init(mutant: String, reason: String) {
        self.mutant = mutant
        self.reason = reason
    }
}
