import FlotillaWire
import Foundation

/// Parses setting values that users enter on the command line, in environment variables or in files.
package enum TypedText {
    /// An error that explains why a value entered by a user is invalid.
    package struct Mistake: Error, Equatable, CustomStringConvertible {
        package let description: String
    }

    /// Splits a comma-separated list, and trims the spaces around each element.
    package static func list(_ text: String) -> [String] {
        // Split by scalars: a combining mark would form one `Character` with the comma before it.
        text.unicodeScalars.split(separator: ",").map { word(String($0)) }.filter { !$0.isEmpty }
    }

    /// Returns the choice whose word matches the text, ignoring case; `nil` if none does.
    package static func choice<Choice>(_ text: String, of choices: [(word: String, choice: Choice)]) -> Choice? {
        let word = word(text).lowercased()
        return choices.first { $0.word.lowercased() == word }?.choice
    }

    /// Removes leading and trailing whitespace and line endings. For example, a file of environment variables that was
    /// saved on Windows has a carriage return after each value.
    package static func word(_ text: some StringProtocol) -> String {
        text.trimmingCharacters(in: .whitespacesAndNewlines)
    }

    /// Parses `host:port`. Rejects unexpected characters in the host, because a list of addresses with a separator
    /// other than a comma would otherwise be accepted as a single host.
    ///
    /// - Throws: `NameError` or `Mistake`.
    package static func address(_ text: String) throws -> NodeAddress {
        let address = try NodeAddress(word(text))
        let stray = address.host.unicodeScalars.first {
            $0.properties.isWhitespace || $0.properties.isQuotationMark || "=,;/@[]".unicodeScalars.contains($0)
        }
        if let stray {
            throw Mistake(description: "invalid address: the host of '\(text)' has '\(stray)' in it")
        }
        return address
    }

    /// Validates a path at which a file or directory may be created, and returns it unchanged. Throws if the path is
    /// probably a mistake, such as an unexpanded `~/data`.
    ///
    /// The path is never expanded or trimmed, because earlier releases have stored data under the literal name.
    package static func path(_ text: String) throws(Mistake) -> String {
        guard let first = text.unicodeScalars.first, let last = text.unicodeScalars.last else {
            throw Mistake(description: "the path is empty")
        }
        if first == "~" || first == "$" || first.properties.isQuotationMark || first.properties.isWhitespace {
            throw Mistake(
                description: "'\(text)' begins with '\(first)', which would be part of a name. "
                    + "Write the whole path, or './\(text)' if that name is meant")
        }
        guard !last.properties.isWhitespace else {
            throw Mistake(
                description: "'\(text)' ends with a space or a line end, which would be part of a name. "
                    + "Remove it, or write a / after it if that directory is meant")
        }
        return text
    }

    /// Returns the element of `words` of which `word` is most likely a misspelling, or `nil` if no element is similar
    /// enough.
    package static func closest(to word: String, of words: [String]) -> String? {
        let near = words.map { (word: $0, steps: steps(from: word, to: $0)) }
        return near.filter { $0.steps <= 2 && $0.steps < word.count }.min { $0.steps < $1.steps }?.word
    }

    /// Returns the edit distance between two words: the number of letters that must be inserted, removed or replaced
    /// (Levenshtein 1966).
    private static func steps(from word: String, to other: String) -> Int {
        let other = Array(other)
        var row = Array(0...other.count)
        for (line, letter) in word.enumerated() {
            var diagonal = row[0]
            row[0] = line + 1
            for place in other.indices {
                let replaced = diagonal + (letter == other[place] ? 0 : 1)
                diagonal = row[place + 1]
                row[place + 1] = min(replaced, diagonal + 1, row[place] + 1)
            }
        }
        return row[other.count]
    }

    /// Throws if a C string is not UTF-8.
    ///
    /// - Parameter name: what the error message calls the string.
    static func checkEncoding(_ text: UnsafePointer<CChar>, of name: String) throws(Mistake) {
        let bytes = Array(UnsafeRawBufferPointer(start: text, count: strlen(text)))
        guard !UTF8Text.isValid(bytes) else { return }
        throw Mistake(description: "\(name) is not UTF-8: \(String(decoding: VisibleText.lines(bytes), as: UTF8.self))")
    }
}
