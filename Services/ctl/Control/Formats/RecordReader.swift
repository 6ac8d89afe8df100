import FlotillaText

/// Decodes and parses the records of a file once, chunk by chunk.
struct RecordReader {
    private var decoder: TextDecoder
    private var parser: any RecordParser

    init(_ parser: any RecordParser, encoding: TextEncoding?) {
        self.parser = parser
        decoder = TextDecoder(forImport: encoding)
    }

    /// The notes on how the file has been interpreted so far.
    var notes: [FileFinding] { parser.notes }

    /// Parses the next chunk of bytes, and appends the completed records to `records`. If this throws, `records`
    /// contains only records from before the invalid line.
    ///
    /// - Parameter isLast: whether this is the last chunk of the file.
    mutating func read(
        _ piece: [UInt8], isLast: Bool, into records: inout [FileRecord]
    ) throws(FileFinding) {
        var text: [UInt8] = []
        do { try decoder.decode(piece, isLast: isLast, into: &text) } catch {
            try parser.read(text, isLast: false, into: &records)
            throw error
        }
        try parser.read(text, isLast: isLast, into: &records)
    }
}

extension TextDecoder {
    init(forImport encoding: TextEncoding?) {
        self.init(encoding, advice: "name the file's encoding with --encoding, such as windows-1252 or utf-16le")
    }
}
