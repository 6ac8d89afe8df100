import FlotillaText

/// Examines the text of a file to decide how it is split into records.
///
/// Pass all bytes of the file to `scan`, in order and exactly once.
struct FileSurvey {
    /// The maximum number of bytes from the start of the text that are kept in `head`.
    private static let headBytes = 64 << 10

    private let encoding: TextEncoding?
    private var decoder: TextDecoder
    private var head: [UInt8] = []
    private var byteCount = 0
    private var hasLineFeed = false
    private var hasReturn = false
    private var hasTab = false
    /// Whether any completed, non-empty line contains no tab.
    private var hasLineWithoutTab = false
    private var lineHasTab = false
    private var lineIsEmpty = true

    init(encoding: TextEncoding?) {
        self.encoding = encoding
        decoder = TextDecoder(forImport: encoding)
    }

    mutating func scan(_ piece: [UInt8], isLast: Bool) throws(FileFinding) {
        var text: [UInt8] = []
        try decoder.decode(piece, isLast: isLast, into: &text)
        byteCount += text.count
        head += text.prefix(Self.headBytes - head.count)
        for byte in text {
            guard !hasLineWithoutTab else { return }
            switch byte {
            case .lineFeed:
                hasLineFeed = true
                if !lineHasTab, !lineIsEmpty { hasLineWithoutTab = true }
                (lineHasTab, lineIsEmpty) = (false, true)
            case .carriageReturn: hasReturn = true
            case .tab: (hasTab, lineHasTab) = (true, true)
            default: lineIsEmpty = false
            }
        }
    }

    /// Whether every non-empty line contains a tab, so that the file can be read as tab-separated keys and values.
    /// A file in another encoding than UTF-8 comes from a spreadsheet, and is never plain.
    private var isPlainTSV: Bool {
        hasTab && !hasLineWithoutTab && (lineHasTab || lineIsEmpty) && (hasLineFeed || !hasReturn) && !decoder.converts
    }

    /// Chooses how to split the file into records, based on the explicit format, the file's extension and its contents.
    ///
    /// - Parameter notes: receives a note if the contents override the extension.
    private func style(_ format: FileFormat?, fileName: String, _ notes: inout [FileFinding]) -> RecordStyle {
        if let format { return RecordStyle(format) }
        guard let named = FileFormat(fileName: fileName), named != .tsv else { return .lines }
        let isObject = head.first { !" \t\r\n".utf8.contains($0) } == .openingBrace
        guard isPlainTSV, named == .csv || !isObject else { return RecordStyle(named) }
        notes.append(
            FileFinding("is read as TSV, since each line has a TAB; use --format \(named) to override this"))
        return .lines
    }

    /// Returns a parser for the file's records.
    ///
    /// - Parameters:
    ///   - format: the format that the user has specified, if any.
    ///   - fileName: the file's name. Without `format`, its extension selects the format, unless the contents are plain
    ///     TSV.
    ///   - notes: receives a note if the contents override the extension.
    /// - Throws: `FileFinding` if the layout of the file is ambiguous.
    func parser(
        _ format: FileFormat?, fileName: String, notes: inout [FileFinding]
    ) throws(FileFinding) -> any RecordParser {
        switch style(format, fileName: fileName, &notes) {
        case .lines: LineReader(encoding: encoding)
        case .table(let separators):
            TableReader(try TableLayout.find(in: head, isWhole: byteCount == head.count, separators: separators))
        case .objects: ObjectReader()
        }
    }
}
