import FlotillaText

/// A row of a table.
struct TableRow: Equatable, Sendable {
    /// The line on which the row begins, counted from 1.
    var line: Int
    var cells: [[UInt8]] = []
    /// Whether leading spaces were dropped from a cell other than the first.
    var hasSpaces = false
    /// Whether the row began with a byte order mark, which was dropped.
    var hadMark = false

    /// The number of cells that are not blank.
    var filledCount: Int { cells.count { !$0.isBlank } }
}

extension [UInt8] {
    /// Whether the bytes are empty or consist only of spaces and tabs.
    var isBlank: Bool { allSatisfy { $0 == .space || $0 == .tab } }
}

/// Splits text into the rows of a table. A cell that contains separators or line ends is quoted, and the quotes inside
/// it are doubled.
struct RowReader: Sendable {
    private enum Place {
        /// Before the first character of a cell.
        case before
        case inText
        case inQuotes
        /// Directly after a quote inside a quoted cell. The quote closes the cell unless a second quote follows.
        case atQuote
        /// After the closing quote and a space.
        case afterQuotes
    }

    /// The maximum number of cells in a row, which is also Excel's limit. Even an empty cell takes memory.
    private static let cellsMax = 16_384

    private let separator: UInt8
    private let dropsSpaces: Bool
    private var place: Place = .before
    private var row: TableRow?
    private var cell: [UInt8] = []
    private var lines = LineCounter()
    private var isAfterReturn = false
    /// The line of the last opening quote.
    private var quoteLine = 1

    /// Creates a reader for cells that are separated by `separator`.
    ///
    /// - Parameter dropsSpaces: whether leading spaces are removed from each cell.
    init(separator: UInt8, dropsSpaces: Bool) {
        self.separator = separator
        self.dropsSpaces = dropsSpaces
    }

    /// The starting line and the current size of the row that is not complete yet.
    var open: (line: Int, byteCount: Int) {
        (row?.line ?? lines.line, cell.count + (row?.cells.reduce(0) { $0 + $1.count } ?? 0))
    }

    /// Parses the next chunk of text, and appends the completed rows to `rows`.
    mutating func read(_ text: [UInt8], isLast: Bool, into rows: inout [TableRow]) throws(FileFinding) {
        for byte in text {
            let line = lines.line
            lines.scan(byte)
            let endsReturn = isAfterReturn && byte == .lineFeed
            isAfterReturn = byte == .carriageReturn && place != .inQuotes
            if endsReturn { continue }
            if row == nil { row = TableRow(line: line) }
            if place == .inQuotes {
                if byte == .quote { place = .atQuote } else { cell.append(byte) }
            } else if byte == separator {
                endCell()
                guard let row, row.cells.count >= Self.cellsMax else { continue }
                throw FileFinding(line: row.line, "has more than \(Self.cellsMax) cells")
            } else if byte == .lineFeed || byte == .carriageReturn {
                endRow(into: &rows)
            } else {
                try parseByte(byte, line)
            }
        }
        guard isLast else { return }
        guard place != .inQuotes else {
            throw FileFinding(line: quoteLine, "the quote that opens here is never closed")
        }
        if row != nil { endRow(into: &rows) }
    }

    private mutating func parseByte(_ byte: UInt8, _ line: Int) throws(FileFinding) {
        switch (place, byte) {
        case (.before, .quote):
            place = .inQuotes
            quoteLine = line
        case (.before, .space) where dropsSpaces:
            if row?.cells.isEmpty == false { row?.hasSpaces = true }
        case (.atQuote, .quote):
            cell.append(byte)
            place = .inQuotes
        case (.atQuote, .space), (.afterQuotes, .space): place = .afterQuotes
        case (.atQuote, _), (.afterQuotes, _):
            throw FileFinding(line: line, "there is text after a closing quote")
        case (.inText, .quote) where cell.isBlank:
            throw FileFinding(line: line, "there is a space before an opening quote")
        default:
            cell.append(byte)
            place = .inText
            if byte == UTF8Text.mark.last, cell == UTF8Text.mark, row?.cells.isEmpty == true {
                (cell, place) = ([], .before)
                row?.hadMark = true
            }
        }
    }

    private mutating func endCell() {
        row?.cells.append(cell)
        cell = []
        place = .before
    }

    private mutating func endRow(into rows: inout [TableRow]) {
        endCell()
        if let row { rows.append(row) }
        row = nil
    }
}
