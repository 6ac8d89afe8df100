/// The raw arguments of a command line. They reveal input that the argument parser silently drops.
package struct TypedArguments: Sendable {
    /// The arguments before `--`.
    private let words: [String]

    /// - Parameter arguments: those after the program's name.
    package init(_ arguments: some Sequence<String>) { words = Array(arguments.prefix { $0 != "--" }) }

    /// Returns the value of each occurrence of an option.
    package func values(of option: String) -> [String] {
        zip(words, words.dropFirst() + [""]).compactMap { word, next in
            if word == option { return next }
            guard word.utf8.starts(with: "\(option)=".utf8) else { return nil }
            return String(decoding: word.utf8.dropFirst(option.utf8.count + 1), as: UTF8.self)
        }
    }

    /// A note for each option that is given with different values. The parser takes the last one.
    ///
    /// - Parameter repeatable: the options that collect their values.
    package func notes(repeatable: Set<String> = []) -> [String] {
        let options = words.filter { $0.hasPrefix("--") }.map { String($0.unicodeScalars.prefix { $0 != "=" }) }
        return Set(options).subtracting(repeatable).sorted().compactMap { option in
            // An option without a value is followed by another option.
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
