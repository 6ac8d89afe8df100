import FlotillaText

/// Reads lines of key, TAB and value from a stream, without waiting for its end.
///
/// The encoding is detected from the first lines. Otherwise the stream is read like a file with no specified format.
struct StreamReader: RecordParser {
    /// Buffers the input until the first line is complete.
    private var start: [UInt8] = []
    private var reader: RecordReader?

    init() {}

    var notes: [FileFinding] { reader?.notes ?? [] }

    mutating func read(
        _ piece: [UInt8], isLast: Bool, into records: inout [FileRecord]
    ) throws(FileFinding) {
        guard reader == nil else {
            try reader?.read(piece, isLast: isLast, into: &records)
            return
        }
        start += piece
        guard isLast || piece.contains(.lineFeed) else { return try check(start.count, since: 1) }
        var survey = FileSurvey()
        survey.scan(isLast ? start : wholeLines)
        reader = try survey.reader(nil, fileName: "-")
        try reader?.read(start, isLast: isLast, into: &records)
        start = []
    }

    private var wholeLines: [UInt8] {
        guard let lineEnd = start.lastIndex(of: .lineFeed) else { return start }
        // In UTF-16, a zero byte after the LF may be part of the line end.
        let isWide = lineEnd + 1 < start.count && start[lineEnd + 1] == 0
        return Array(start[...(isWide ? lineEnd + 1 : lineEnd)])
    }
}
