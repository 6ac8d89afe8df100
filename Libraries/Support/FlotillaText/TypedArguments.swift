/// The raw arguments of a command line, used to detect input that the argument parser would silently ignore.
package struct TypedArguments: Sendable {
    /// The arguments before `--`.
    private let words: [String]

    /// Creates the list from `arguments`, which must not include the program's name.
    package init(_ arguments: some Sequence<String>) { words = Array(arguments.prefix { $0 != "--" }) }

    /// Returns the value of each occurrence of an option.
    package func values(of option: String) -> [String] {
        zip(words, words.dropFirst() + [""]).compactMap { word, next in
            if word == option { return next }
            guard word.utf8.starts(with: "\(option)=".utf8) else { return nil }
            return String(decoding: word.utf8.dropFirst(option.utf8.count + 1), as: UTF8.self)
        }
    }

    /// Returns a warning for each option that is given more than once with different values, because the parser uses
    /// only the last value.
    ///
    /// - Parameter repeatable: The options that may be given several times.
    package func notes(repeatable: Set<String> = []) -> [String] {
        let options = words.filter { $0.hasPrefix("--") }.map { String($0.unicodeScalars.prefix { $0 != "=" }) }
        return Set(options).subtracting(repeatable).sorted().compactMap { option in
            // Ignore "values" that begin with `--`. They are the next option after a flag that takes no value.
            let values = values(of: option).filter { !$0.hasPrefix("--") && !$0.isEmpty }
            guard let last = values.last, Set(values).count > 1 else { return nil }
            return "\(option) is given more than once; only '\(last)' counts"
        }
    }

    /// Throws if an argument of this process is not UTF-8. Swift replaces invalid bytes, so different keys or file
    /// names would become equal.
    package static func checkEncoding() throws(TypedText.Mistake) {
        for position in 1..<max(1, Int(CommandLine.argc)) {
            guard let argument = CommandLine.unsafeArgv[position] else { continue }
            try TypedText.checkEncoding(argument, of: "argument \(position)")
        }
    }
}
