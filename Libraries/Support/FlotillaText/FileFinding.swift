/// A message about a file: why it can't be read, or how an ambiguous part of it is interpreted.
package struct FileFinding: Error, Equatable, Sendable, CustomStringConvertible {
    /// Counted from 1; `nil` when it is about the whole file.
    package let line: Int?
    package let text: String

    package init(line: Int? = nil, _ text: String) {
        self.line = line
        self.text = text
    }

    package var description: String { line.map { "line \($0): \(text)" } ?? text }
}
