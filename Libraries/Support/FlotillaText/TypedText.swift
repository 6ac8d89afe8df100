import FlotillaWire
import Foundation

/// Parses settings that people type.
package enum TypedText {
    /// Why a text can't be taken as it is typed.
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

    /// Trims spaces and line ends. A file of environment variables that was saved on Windows has a carriage return
    /// after each value.
    package static func word(_ text: some StringProtocol) -> String {
        text.trimmingCharacters(in: .whitespacesAndNewlines)
    }

    /// Parses `host:port`. It rejects stray characters in the host, since a list of addresses with a separator other
    /// than a comma would otherwise pass for one host.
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

    /// Checks a path at which something may be created. Throws if it probably isn't the intended one, such as `~/data`.
    ///
    /// Nothing is expanded or trimmed, because earlier releases have stored data under the literal name.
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

    /// Returns the one of `words` that `word` may be a misspelling of; `nil` if none is close.
    package static func closest(to word: String, of words: [String]) -> String? {
        let near = words.map { (word: $0, steps: steps(from: word, to: $0)) }
        return near.filter { $0.steps <= 2 && $0.steps < word.count }.min { $0.steps < $1.steps }?.word
    }

    /// How many letters must be added, removed or replaced (Levenshtein 1966).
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
