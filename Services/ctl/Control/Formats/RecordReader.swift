import FlotillaText

/// Reads the records of a file, piece by piece. To read the file again, use a copy made before the first piece.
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

    /// Takes more bytes and appends the records that are now complete. If it throws, `records` gets only records from
    /// before the invalid line.
    ///
    /// - Parameter isLast: whether the file ends here.
    mutating func read(
        _ piece: [UInt8], isLast: Bool, into records: inout [FileRecord]
    ) throws(FileFinding) {
        try parser.read(try decoder.decode(piece, isLast: isLast), isLast: isLast, into: &records)
    }
}
