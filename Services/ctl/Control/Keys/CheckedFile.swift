import FlotillaCommandLine
import FlotillaText

/// A file that has been read once to its end, to check that every record can be stored.
struct CheckedFile: RecordSource {
    private let input: InputFile
    /// A parser that is positioned at the start of the file, and is copied for each pass.
    private let parser: any RecordParser
    private let encoding: TextEncoding?
    let checkedCount: Int
    /// Notes for the user on how the file is interpreted.
    let notes: [FileFinding]

    /// Reads and validates the whole file, without keeping its records in memory.
    ///
    /// - Parameters:
    ///   - format: the format that the user has specified, if any.
    ///   - encoding: the encoding that the user has specified, if any.
    ///   - name: the file's name.
    ///   - errors: the output that shows the progress.
    /// - Throws: `FileFinding` for the first invalid line.
    init(
        _ input: InputFile, _ format: FileFormat?, _ encoding: TextEncoding?, name: String, errors: ControlOutput
    ) async throws {
        var progress = Progress(errors)
        defer { progress.clear() }
        var survey = FileSurvey(encoding: encoding)
        try await input.forEachPiece { piece, isLast in
            try survey.scan(piece, isLast: isLast)
            progress.show("reading the file")
        }
        var notes: [FileFinding] = []
        parser = try survey.parser(format, fileName: name, notes: &notes)
        var checking = RecordReader(parser, encoding: encoding)
        var count = 0
        try await input.forEachPiece { piece, isLast in
            var records: [FileRecord] = []
            try checking.read(piece, isLast: isLast, into: &records)
            count += records.count
            progress.show("\(count) records checked")
        }
        self.input = input
        checkedCount = count
        self.encoding = encoding
        self.notes = notes + checking.notes
    }

    var name: String { input.name }
    var recordCount: Int? { checkedCount }

    func forEachBatch(_ body: ([FileRecord]) async throws -> Void) async throws {
        var reader = RecordReader(parser, encoding: encoding)
        try await input.forEachPiece { piece, isLast in
            var records: [FileRecord] = []
            do { try reader.read(piece, isLast: isLast, into: &records) } catch {
                throw ControlFailure(ControlFailure.usage, "\(name) has changed since it was checked: \(error)")
            }
            try await body(records)
        }
    }
}
