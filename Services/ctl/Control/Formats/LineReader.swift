import FlotillaText

/// Reads lines of key, TAB and value. The value is everything from the first TAB to the line's end, including quotes.
///
/// A line ends with LF or CR LF, or with the end of the file. Lines of only spaces or TABs are skipped. A line without
/// a TAB may be a JSON object. `RecordWriter` uses that form for pairs that don't fit on a plain line.
struct LineReader: RecordParser {
    /// Whether a byte order mark at the start of a line, and a CR at its end, are data.
    private let isBinary: Bool
    private var pending: [UInt8] = []
    /// How many bytes of `pending` are known to have no line end.
    private var searched = 0
    private var line = 0
    private var noted = FileNotes()
    /// The line number of the first record if that record has a blank value, and may therefore be a title. Cleared by
    /// the next record.
    private var titleLine: Int?
    private var isFirst = true

    init(encoding: TextEncoding?) { isBinary = encoding == .binary }

    var notes: [FileFinding] { noted.all }

    mutating func read(_ text: [UInt8], isLast: Bool, into records: inout [FileRecord]) throws(FileFinding) {
        pending += text
        var start = 0
        while start < pending.count {
            let found = pending[max(start, searched)...].firstIndex(of: .lineFeed)
            guard let lineEnd = found ?? (isLast ? pending.count : nil) else { break }
            line += 1
            // Detect a file without any LF, whose lines may be separated by CR alone.
            let isAll = line == 1 && found == nil
            if let record = try record(pending[start..<lineEnd], isAll: isAll) { records.append(record) }
            start = lineEnd + 1
        }
        pending.removeFirst(min(start, pending.count))
        searched = pending.count
        try check(pending.count, since: line + 1)
    }

    private mutating func record(_ text: ArraySlice<UInt8>, isAll: Bool) throws(FileFinding) -> FileRecord? {
        var text = text.last == .carriageReturn && !isBinary ? text.dropLast() : text
        while !isBinary, text.starts(with: UTF8Text.mark) {
            text = text.dropFirst(UTF8Text.mark.count)
            noted.addSkippedMark(line: line)
        }
        guard let tab = text.firstIndex(of: .tab) else {
            if text.allSatisfy({ $0 == .space }) { return nil }
            guard text.first == .openingBrace else {
                throw FileFinding(line: line, "no TAB between key and value")
            }
            return try ObjectText.read(Array(text), line: line, notes: &noted)
        }
        if tab == text.startIndex, text.allSatisfy({ $0 == .tab || $0 == .space }) { return nil }
        if isAll, let lineEnd = text.firstIndex(of: .carriageReturn), text[lineEnd...].contains(.tab) {
            let text =
                "may be one value or several lines that end with CR; use --format tsv for lines, or add a final "
                + "LF for one value"
            throw FileFinding(line: line, text)
        }
        let record = try FileRecord(line: line, key: Array(text[..<tab]), value: Array(text[(tab + 1)...]))
        note(record)
        isFirst = false
        return record
    }

    /// Adds a note if the line seems to come from a spreadsheet. The line is still stored literally.
    private mutating func note(_ record: FileRecord) {
        if record.key.isQuoted || record.value.isQuoted {
            noted.add(line: line, "the quotes are stored too; use --format tsv to remove spreadsheet quoting")
        } else if let titleLine, !record.value.isBlank {
            noted.add(line: titleLine, "is stored without a value; use --format tsv if it is a title")
        } else if record.namesColumns(isFirst: isFirst) {
            noted.add(line: line, "is stored as a record; use --format tsv if it is a header row")
        } else if isFirst, record.value.contains(.tab), !record.value.isBlank {
            let isAtEnd = record.value.last { $0 != .space } == .tab
            noted.add(
                line: line,
                isAtEnd
                    ? "the TAB at the end is stored too; --format tsv reads empty columns"
                    : "the value has TABs; --format tsv reads columns")
        }
        noted.addStoredMark(in: record)
        titleLine = isFirst && record.value.isBlank ? line : nil
    }
}

extension FileRecord {
    /// Whether the line may be a row with the names of the columns.
    fileprivate func namesColumns(isFirst: Bool) -> Bool {
        // Split the line into cells only if it is the first line or begins with "key" or "value", because splitting
        // every line would slow down large files.
        guard isFirst || key.isName("key") || key.isName("value") else { return false }
        let cells = value.split(separator: .tab, maxSplits: 1_000).map { Array($0) }
        return TableRow(line: line, cells: [key] + cells).namesColumns
    }
}

extension [UInt8] {
    fileprivate var isQuoted: Bool { count >= 2 && first == .quote && last == .quote }
}
