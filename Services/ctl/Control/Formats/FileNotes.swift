import FlotillaText

/// The notes on a file. Each note is recorded once, for the first line that it applies to.
struct FileNotes: Equatable, Sendable {
    /// The most notes that are kept. An endless stream could produce new ones forever.
    static let countMax = 20

    private(set) var all: [FileFinding] = []

    mutating func add(line: Int, _ text: String) {
        guard all.count <= Self.countMax, !all.contains(where: { $0.text == text }) else { return }
        all.append(FileFinding(line: line, all.count < Self.countMax ? text : "further notes are left out"))
    }

    /// Notes a byte order mark that is not at the start of the file. Files that were joined have them.
    mutating func addSkippedMark(line: Int) { add(line: line, "begins with a byte order mark, which is left out") }

    /// Notes a byte order mark inside a record. It gets there if a file without a last line end is joined with another.
    mutating func addStoredMark(in record: FileRecord) {
        guard UTF8Text.hasMark(record.key) || UTF8Text.hasMark(record.value) else { return }
        add(line: record.line, "has a byte order mark, which is stored too; is a line end missing before it?")
    }
}

extension String {
    /// A name from a file, short enough for a message.
    var shortened: String { utf8.count <= 80 ? self : String(unicodeScalars.prefix(60)) + "…" }
}
