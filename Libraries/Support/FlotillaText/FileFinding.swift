/// A message about a file: why it can't be read, or how an ambiguous part of it is interpreted.
package struct FileFinding: Error, Equatable, Sendable, CustomStringConvertible {
    /// The line number, starting at 1, or `nil` if the message concerns the whole file.
    package let line: Int?
    package let text: String

    package init(line: Int? = nil, _ text: String) {
        self.line = line
        self.text = text
    }

    package var description: String { line.map { "line \($0): \(text)" } ?? text }
}
