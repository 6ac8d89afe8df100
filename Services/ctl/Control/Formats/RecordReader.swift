import FlotillaText

/// Decodes and parses the records of a file, chunk by chunk. To read the file again, use a copy of this value that was
/// made before the first chunk.
struct RecordReader: Sendable {
    private var decoder: TextDecoder
    private var parser: any RecordParser
    private let encodingNotes: [FileFinding]

    init(_ decoder: TextDecoder, _ parser: any RecordParser, _ notes: [FileFinding]) {
        self.decoder = decoder
        self.parser = parser
        encodingNotes = notes
    }

    /// The notes on how the file has been interpreted so far.
    var notes: [FileFinding] { encodingNotes + parser.notes }

    /// Parses the next chunk of bytes, and appends the completed records to `records`. If this throws, `records`
    /// contains only records from before the invalid line.
    ///
    /// - Parameter isLast: whether this is the last chunk of the file.
    mutating func read(
        _ piece: [UInt8], isLast: Bool, into records: inout [FileRecord]
    ) throws(FileFinding) {
        try parser.read(try decoder.decode(piece, isLast: isLast), isLast: isLast, into: &records)
    }
}
