import FlotillaText

/// Writes keys and values so that any bytes can be read back, even after an editor or a spreadsheet has saved the file.
struct RecordWriter: Sendable {
    private let format: FileFormat

    init(_ format: FileFormat) { self.format = format }

    /// The first bytes of the file. For CSV: a byte order mark, by which Excel recognizes UTF-8, and the header row.
    var head: [UInt8] { format == .csv ? UTF8Text.mark + "key,value,escaped\n".utf8 : [] }

    /// Appends a key-value pair to `text` as one line in the writer's format.
    func append(key: [UInt8], value: [UInt8], to text: inout [UInt8]) {
        switch format {
        case .tsv where Self.fitsLine(key, value): text += key + [.tab] + value
        case .tsv, .jsonl: ObjectText.append(key: key, value: value, to: &text)
        case .csv: appendRow(key, value, to: &text)
        }
        text.append(.lineFeed)
    }

    /// Returns whether the pair can be written as a plain TSV line that reads back unchanged, both literally and under
    /// the quoting rules of spreadsheets.
    private static func fitsLine(_ key: [UInt8], _ value: [UInt8]) -> Bool {
        func fits(_ bytes: [UInt8]) -> Bool {
            guard let first = bytes.first, first != .space, first != .quote, bytes.last != .space else { return false }
            let hasControl = bytes.indices.contains { UTF8Text.controlLength(at: $0, in: bytes) != nil }
            return !hasControl && UTF8Text.isValid(bytes) && !UTF8Text.hasMark(bytes)
        }
        // A row with both "key" and "value" would be read as a header row.
        let namesColumns = key.isName("key") && value.isName("value") || key.isName("value") && value.isName("key")
        return fits(key) && fits(value) && !namesColumns
    }

    private func appendRow(_ key: [UInt8], _ value: [UInt8], to text: inout [UInt8]) {
        var cells: [[UInt8]] = [[], []]
        EscapedText.append(key, for: .firstCell, to: &cells[0])
        EscapedText.append(value, for: .cell, to: &cells[1])
        let isEscaped = cells != [key, value]
        for cell in cells {
            appendCell(cell, to: &text)
            text.append(.comma)
        }
        if isEscaped { text += "yes".utf8 }
    }

    private func appendCell(_ cell: [UInt8], to text: inout [UInt8]) {
        guard cell.contains(where: { $0 == .comma || $0 == .semicolon || $0 == .quote }) else {
            text += cell
            return
        }
        text.append(.quote)
        for byte in cell {
            if byte == .quote { text.append(.quote) }
            text.append(byte)
        }
        text.append(.quote)
    }
}
