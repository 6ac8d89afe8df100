import FlotillaText

/// Reads the records of a table.
struct TableReader: RecordParser {
    private let layout: TableLayout
    private var rows: RowReader
    private var noted: FileNotes

    init(_ layout: TableLayout) {
        self.layout = layout
        rows = RowReader(separator: layout.separator, dropsSpaces: layout.dropsSpaces)
        noted = layout.notes
    }

    var notes: [FileFinding] { noted.all }

    mutating func read(_ text: [UInt8], isLast: Bool, into records: inout [FileRecord]) throws(FileFinding) {
        var whole: [TableRow] = []
        try rows.read(text, isLast: isLast, into: &whole)
        try check(rows.open.byteCount, since: rows.open.line)
        for row in whole where row.line > layout.lastTitleLine && row.filledCount > 0 {
            if try repeatsNames(row) {
                noted.add(line: row.line, "repeats the header row; such rows are left out")
                continue
            }
            if row.hadMark { noted.addSkippedMark(line: row.line) }
            records.append(try record(row))
        }
    }

    /// Whether the row repeats the header row, as happens when files of the same layout are concatenated.
    ///
    /// - Throws: if the row begins a file that may have another layout.
    private func repeatsNames(_ row: TableRow) throws(FileFinding) -> Bool {
        guard row.namesColumns else { return false }
        guard row.names == layout.names else {
            // An exported file may contain a record whose key is "key" and whose value is "value". Its `escaped` cell,
            // which is blank or "yes", distinguishes it from a header row.
            if let column = layout.escapedColumn, row.cells.count == layout.names.count,
                row.cells[column].isBlank || row.cells[column].isName("yes")
            {
                return false
            }
            throw FileFinding(line: row.line, "is a header row with different columns; import each file separately")
        }
        guard !layout.hasTitle else {
            throw FileFinding(
                line: row.line, "repeats the header row, and may have a title above it; import each file separately")
        }
        return true
    }

    /// Throws if a row has a cell beyond the last column. Such a cell is the rest of a value that contains a separator.
    private func checkWidth(of row: TableRow) throws(FileFinding) {
        let isTooWide = !row.cells.dropFirst(max(2, layout.names.count)).allSatisfy(\.isBlank)
        guard isTooWide || row.cells.count > layout.cellsMax else { return }
        guard !layout.names.isEmpty else {
            let text =
                "has more than a key and a value; \(TableLayout.hint(layout.separator)), in the order of the columns"
            throw FileFinding(line: row.line, text)
        }
        throw FileFinding(
            line: row.line,
            "has \(row.cells.count) cells, but line \(layout.lastTitleLine) names \(layout.names.count) columns; "
                + "put quotes around a cell with a separator in it, or name the further column")
    }

    private mutating func record(_ row: TableRow) throws(FileFinding) -> FileRecord {
        if layout.separator == .tab, row.isObject {
            return try ObjectText.read(row.cells[0], line: row.line, notes: &noted)
        }
        try checkWidth(of: row)
        guard row.cells.count > max(layout.keyColumn, layout.valueColumn) else {
            throw FileFinding(line: row.line, "has no value")
        }
        let (key, value) = (row.cells[layout.keyColumn], row.cells[layout.valueColumn])
        guard try isEscaped(row) else {
            let record = try FileRecord(line: row.line, key: key, value: value)
            noted.addStoredMark(in: record)
            return record
        }
        guard let key = EscapedText.decode(key), let value = EscapedText.decode(value) else {
            throw FileFinding(line: row.line, "has an invalid escape sequence after a backslash")
        }
        return try FileRecord(line: row.line, key: key, value: value)
    }

    private func isEscaped(_ row: TableRow) throws(FileFinding) -> Bool {
        guard let column = layout.escapedColumn, column < row.cells.count, !row.cells[column].isBlank else {
            return false
        }
        let word = String(decoding: row.cells[column], as: UTF8.self)
        guard word.lowercased() == "yes" else {
            throw FileFinding(line: row.line, "'\(word.shortened)' under 'escaped' is neither 'yes' nor empty")
        }
        return true
    }
}
