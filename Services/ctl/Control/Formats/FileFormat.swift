import FlotillaText

/// The format of a file of key-value pairs, for `import` and `export`.
enum FileFormat: String, CaseIterable, Sendable {
    /// One pair per line: the key, a TAB, the value.
    case tsv
    /// Comma-separated values, as spreadsheets save them.
    case csv
    /// JSON Lines: an object for each pair.
    case jsonl

    /// Parses a format name such as `csv` or `ndjson`, ignoring case.
    init?(word: String) {
        switch word.lowercased() {
        case "tsv", "tab": self = .tsv
        case "csv": self = .csv
        case "jsonl", "ndjson", "json": self = .jsonl
        default: return nil
        }
    }

    /// The format that a file's extension stands for; `nil` if the extension is missing or unknown.
    init?(fileName: String) {
        guard let dot = fileName.lastIndex(of: ".") else { return nil }
        self.init(word: String(fileName[dot...].dropFirst()))
    }
}

/// How a file is split into records.
enum RecordStyle: Equatable, Sendable {
    /// Each line is a pair, taken literally. This is the default, meant for TSV that programs write.
    case lines
    /// A table as spreadsheets and people save it, with one of these separators between the cells.
    case table(separators: [UInt8])
    /// JSON objects.
    case objects

    /// Creates the style for a format that the user or the file's extension specifies.
    init(_ format: FileFormat) {
        switch format {
        case .tsv: self = .table(separators: [.tab])
        case .csv: self = .table(separators: [.comma, .semicolon, .tab])
        case .jsonl: self = .objects
        }
    }
}
