import FlotillaText

extension FileSurvey {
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

    /// Returns a reader for the file's records, positioned at the start of the file.
    ///
    /// - Parameters:
    ///   - format: the format that the user has specified, if any.
    ///   - fileName: the file's name. Without `format`, its extension selects the format, unless the contents are plain
    ///     TSV.
    /// - Throws: `FileFinding` if the encoding or the layout of the file is ambiguous.
    func reader(_ format: FileFormat?, fileName: String) throws(FileFinding) -> RecordReader {
        var notes: [FileFinding] = []
        let style = style(format, fileName: fileName, &notes)
        let encoding = try encoding(keepsBytes: style == .lines)
        if let line = strayLine, encoding == .windows1252 {
            notes.append(FileFinding(line: line, "is not UTF-8: the file is read as code page 1252"))
        }
        let parser: any RecordParser
        switch style {
        case .lines:
            if let line = strayLine, encoding == .utf8 {
                notes.append(
                    FileFinding(line: line, "is not UTF-8 and is stored unchanged; --format tsv reads code page 1252"))
            }
            if encoding != .utf8 { notes.append(FileFinding("the file is read as UTF-16")) }
            parser = LineReader()
        case .table(let separators):
            var decoder = TextDecoder(encoding)
            let isWhole = byteCount == head.count
            let start = try decoder.decode(head, isLast: isWhole)
            parser = TableReader(try TableLayout.find(in: start, isWhole: isWhole, separators: separators))
        case .objects: parser = ObjectReader()
        }
        return RecordReader(TextDecoder(encoding), parser, notes)
    }
}
