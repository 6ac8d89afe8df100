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

    /// Throws if an option is given more than once with different values, because the parser would use only the last.
    ///
    /// - Parameter repeatable: The options that take a list, and flags that may be followed by an operand.
    package func checkRepetitions(except repeatable: Set<String>) throws(TypedText.Mistake) {
        let options = words.filter { $0.hasPrefix("--") }.map { String($0.unicodeScalars.prefix { $0 != "=" }) }
        for option in Set(options).subtracting(repeatable).sorted() {
            // Ignore "values" that begin with `--`. They are the next option after a flag that takes no value.
            let values = values(of: option).filter { !$0.hasPrefix("--") }
            guard let other = values.first(where: { $0 != values[0] }) else { continue }
            throw TypedText.Mistake(
                description: "\(option) takes one value, but is given as '\(values[0])' and '\(other)'")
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

extension [String] {
    /// The values of a repeated option as one comma-separated list, or `nil` if the option is not given.
    package var joinedList: String? {
        isEmpty ? nil : reduce(into: [String]()) { if !$0.contains($1) { $0.append($1) } }.joined(separator: ",")
    }
}
