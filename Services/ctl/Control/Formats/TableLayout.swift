import FlotillaText
import Foundation

/// The layout of a CSV or TSV table: its separator, its header, and the columns of the keys and values.
struct TableLayout: Equatable, Sendable {
    /// The byte that separates cells.
    var separator: UInt8
    /// The number of the last title or header line; 0 if the records start on the first line.
    var lastTitleLine = 0
    /// Whether there is anything above the header row.
    var hasTitle = false
    /// The column names from the header row, up to the last named column; empty without a header row.
    var names: [String] = []
    /// The maximum number of cells in a row, including empty cells.
    var cellsMax = Int.max
    var keyColumn = 0
    var valueColumn = 1
    /// The position of the `escaped` column, which marks rows whose key and value are written as `EscapedText`.
    var escapedColumn: Int?
    /// Whether leading spaces are removed from each cell.
    var dropsSpaces = false
    /// The notes for the user about the layout.
    var notes = FileNotes()

    /// Detects the layout of a table.
    ///
    /// - Parameters:
    ///   - text: the beginning of the table.
    ///   - isWhole: whether `text` is the whole table.
    ///   - separators: the possible separators.
    /// - Throws: `FileFinding` if more than one layout is possible. A header row removes all ambiguity.
    static func find(in text: [UInt8], isWhole: Bool, separators: [UInt8]) throws(FileFinding) -> TableLayout {
        let declared = declaredSeparator(text)
        let lastTitleLine = declared == nil ? 0 : 1
        let samples = (declared.map { [$0] } ?? separators).map { separator in
            TableSample(text, isWhole: isWhole, separator: separator, after: lastTitleLine)
        }
        for sample in samples {
            guard var layout = try sample.named() else { continue }
            if declared != nil { layout.hasTitle = true }
            return layout
        }
        guard isWhole || samples.count == 1 || samples.contains(where: { !$0.rows.isEmpty }) else {
            let text = "the first record is too long to detect the separator; \(hint(separators[0]))"
            throw FileFinding(line: lastTitleLine + 1, text)
        }
        let fitting = samples.filter(\.hasPairs)
        if fitting.count > 1 {
            let line = fitting[0].rows[0].line
            let all = fitting.map { "'\($0.separatorText)'" }.joined(separator: " or ")
            throw FileFinding(line: line, "the separator could be \(all); \(hint(fitting[0].separator))")
        }
        let sample = fitting.first ?? samples[0]
        var layout = TableLayout(separator: sample.separator, lastTitleLine: lastTitleLine)
        guard let first = sample.rows.first else { return layout }
        try check(first, separator: sample.separator)
        layout.notes.add(line: first.line, "is stored as a record, since no row says 'key' and 'value'")
        return layout
    }

    /// Returns the advice for an ambiguous table, which is to add a header row.
    static func hint(_ separator: UInt8) -> String {
        let text = separator == .tab ? " TAB " : String(UnicodeScalar(separator))
        return "write a row key\(text)value above the first record"
    }

    /// Throws if the first row of a table without a header row is ambiguous. It may be a title, for example.
    private static func check(_ row: TableRow, separator: UInt8) throws(FileFinding) {
        if row.isObject { return }
        guard row.cells.count > 1, !row.cells[1].isBlank else {
            throw FileFinding(line: row.line, "has no value; remove it if it is a title, else \(hint(separator))")
        }
        guard !row.hasSpaces else {
            let text = "has a space before the value; \(hint(separator)), with the same space if it is only padding"
            throw FileFinding(line: row.line, text)
        }
    }

    /// Returns the separator that a first line such as `sep=;` declares for Excel.
    private static func declaredSeparator(_ text: [UInt8]) -> UInt8? {
        let line = text.prefix { $0 != .lineFeed && $0 != .carriageReturn }.filter { $0 != .quote }
        guard line.count == 5, String(decoding: line.dropLast(), as: UTF8.self).lowercased() == "sep=" else {
            return nil
        }
        return line.last
    }
}

/// The first rows of a table, split at one of the possible separators.
struct TableSample {
    private static let rowsMax = 32

    let separator: UInt8
    /// The rows that are not blank.
    let rows: [TableRow]

    init(_ text: [UInt8], isWhole: Bool, separator: UInt8, after line: Int) {
        var reader = RowReader(separator: separator, dropsSpaces: true)
        var rows: [TableRow] = []
        // Ignore a parse error, which only ends the sample early. If this separator is the correct one, `TableReader`
        // will report the error.
        try? reader.read(text, isLast: isWhole, into: &rows)
        self.separator = separator
        self.rows = Array(rows.lazy.filter { $0.line > line && $0.filledCount > 0 }.prefix(Self.rowsMax))
    }

    var separatorText: String { separator == .tab ? "TAB" : String(UnicodeScalar(separator)) }

    /// Whether each row has a key and a value.
    var hasPairs: Bool { !rows.isEmpty && rows.allSatisfy { $0.cells.count > 1 } }

    /// Returns the layout that the header row defines, or `nil` if the sample has no header row. Rows above the header
    /// row must be titles, and are skipped.
    func named() throws(FileFinding) -> TableLayout? {
        guard let position = rows.firstIndex(where: \.namesColumns) else { return nil }
        let row = rows[position]
        var layout = TableLayout(separator: separator, lastTitleLine: row.line, hasTitle: position > 0)
        for above in rows[..<position] {
            guard above.isTitle else {
                throw FileFinding(
                    line: above.line,
                    "is above the header row in line \(row.line), but is not a title; remove one of the two lines")
            }
            layout.notes.add(line: above.line, "everything above line \(row.line) is skipped as a title")
        }
        try layout.assignColumns(from: row)
        return layout
    }
}

extension TableLayout {
    private static let usedNames = ["key", "value", "escaped"]

    fileprivate mutating func assignColumns(from row: TableRow) throws(FileFinding) {
        names = row.names
        for name in Self.usedNames where names.count(where: { $0 == name }) > 1 {
            throw FileFinding(line: row.line, "has two columns '\(name)'; rename one of them")
        }
        keyColumn = names.firstIndex(of: "key") ?? keyColumn
        valueColumn = names.firstIndex(of: "value") ?? valueColumn
        escapedColumn = names.firstIndex(of: "escaped")
        dropsSpaces = row.hasSpaces
        let others = names.enumerated().filter { !Self.usedNames.contains($1) }
        guard !others.isEmpty else { return }
        // Limit the number of cells per row. If a value contains an unquoted separator, its remainder lands in an
        // ignored column, and only the extra cell reveals that.
        cellsMax = row.cells.count
        let list = others.map { $1.isEmpty ? "number \($0 + 1)" : $1.shortened }.joined(separator: ", ")
        notes.add(line: row.line, "the columns \(list) are left out")
    }
}

extension [UInt8] {
    /// The cell as a column name: trimmed, and in lower case.
    var columnName: String {
        String(decoding: self, as: UTF8.self).trimmingCharacters(in: .whitespacesAndNewlines).lowercased()
    }

    /// Returns whether the cell equals `name`, ignoring case and surrounding whitespace. `name` must be in lower case.
    /// A mismatch is detected without allocating a string.
    func isName(_ name: String) -> Bool {
        let letters = lazy.filter { $0 > .space && $0 < 0x80 }.map { $0 | 0x20 }
        return letters.elementsEqual(name.utf8) && columnName == name
    }
}

extension TableRow {
    /// Whether this is a header row: it has both a cell "key" and a cell "value".
    var namesColumns: Bool { cells.contains { $0.isName("key") } && cells.contains { $0.isName("value") } }

    /// The cells as column names, up to the last one that is not blank.
    var names: [String] { cells[..<(cells.lastIndex { !$0.isBlank }.map { $0 + 1 } ?? 0)].map(\.columnName) }

    /// Whether the row may be a title or a comment above a table.
    fileprivate var isTitle: Bool { filledCount < 2 || cells.first?.first == UInt8(ascii: "#") }

    /// Whether the row is a single JSON object, which `RecordWriter` emits for pairs that don't fit on a plain TSV
    /// line.
    var isObject: Bool { cells.first?.first == .openingBrace && filledCount == 1 }
}
