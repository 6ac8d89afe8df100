import FlotillaText

/// Collects the warnings about an imported file. Each distinct warning is recorded once, with the first line that it
/// applies to.
struct FileNotes: Equatable, Sendable {
    /// The maximum number of notes to keep, because an endless stream could produce new notes indefinitely.
    static let countMax = 20

    private(set) var all: [FileFinding] = []

    mutating func add(line: Int, _ text: String) {
        guard all.count <= Self.countMax, !all.contains(where: { $0.text == text }) else { return }
        all.append(FileFinding(line: line, all.count < Self.countMax ? text : "further notes are left out"))
    }

    /// Adds a note about a byte order mark that was skipped at the start of a later line, as occurs in concatenated
    /// files.
    mutating func addSkippedMark(line: Int) { add(line: line, "begins with a byte order mark, which is left out") }

    /// Adds a note if the record contains a byte order mark. That happens if a file without a final newline is
    /// concatenated with another file.
    mutating func addStoredMark(in record: FileRecord) {
        guard UTF8Text.hasMark(record.key) || UTF8Text.hasMark(record.value) else { return }
        add(line: record.line, "has a byte order mark, which is stored too; is a line end missing before it?")
    }
}

extension String {
    /// The string truncated for use in a message, if it is longer than 80 bytes.
    var shortened: String { utf8.count <= 80 ? self : String(unicodeScalars.prefix(60)) + "…" }
}
