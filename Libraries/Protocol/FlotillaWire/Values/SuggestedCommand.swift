/// A shell command that a message suggests. Every interpolated value stays literal text if a user pastes the command,
/// because anyone who may create a cluster can choose a name such as `$(reboot)`.
///
/// Write a command as `"\(command: "flotilla server delete \(id)")"`, with any flags after its operands.
package struct SuggestedCommand: ExpressibleByStringInterpolation, CustomStringConvertible {
    package struct StringInterpolation: StringInterpolationProtocol {
        fileprivate var words = [Word()]

        package init(literalCapacity: Int, interpolationCount: Int) {}

        package mutating func appendLiteral(_ text: String) {
            for character in text {
                if character == " " { words.append(Word()) } else { words[words.count - 1].text.append(character) }
            }
        }

        package mutating func appendInterpolation(_ value: some CustomStringConvertible) {
            words[words.count - 1].text += value.description
            words[words.count - 1].isValue = true
        }
    }

    fileprivate struct Word {
        var text = ""
        var isValue = false
    }

    private let words: [Word]

    package init(stringLiteral text: String) { words = [Word(text: text)] }

    package init(stringInterpolation: StringInterpolation) { words = stringInterpolation.words }

    package var description: String {
        var (line, operands): ([String], [String]) = ([], [])
        for word in words {
            let text = word.isValue ? Self.quoted(word.text) : word.text
            if !word.isValue || word.text.utf8.first != UInt8(ascii: "-") {
                line.append(text)
            } else if line.last?.hasPrefix("--") == true {
                // The program would take a separate word that begins with a dash for an option.
                line[line.count - 1] += "=" + text
            } else {
                operands.append(text)
            }
        }
        return (line + (operands.isEmpty ? [] : ["--"] + operands)).joined(separator: " ")
    }

    /// Returns a shell word that stands for `text`.
    package static func quoted(_ text: String) -> String {
        func isPlain(_ byte: UInt8) -> Bool {
            let character = Character(Unicode.Scalar(byte))
            return character.isASCII && (character.isLetter || character.isNumber || "@+:,./_-".contains(character))
        }
        guard text.isEmpty || !text.utf8.allSatisfy(isPlain) else { return text }
        // A backslash is written outside the quotes too, because fish interprets it inside them.
        return "'" + text.unicodeScalars.map { $0 == "'" || $0 == "\\" ? "'\\\($0)'" : "\($0)" }.joined() + "'"
    }
}

extension DefaultStringInterpolation {
    /// Appends a command that users can paste into a shell.
    package mutating func appendInterpolation(command: SuggestedCommand) { appendLiteral(command.description) }
}
