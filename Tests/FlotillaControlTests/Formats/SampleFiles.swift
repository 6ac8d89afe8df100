import Testing

@testable import FlotillaControl
@testable import FlotillaText

/// Reads `bytes` as `import` does: a first pass detects the format, and a second pass parses the records. `piece` is
/// the chunk size.
func read(
    _ bytes: [UInt8], _ format: FileFormat? = nil, named name: String = "-", piece: Int = 1 << 20,
    encoding: TextEncoding? = nil
) throws(FileFinding) -> (records: [FileRecord], notes: [FileFinding]) {
    let pieces: [[UInt8]] = stride(from: 0, to: max(1, bytes.count), by: piece).map { start in
        Array(bytes[start..<min(start + piece, bytes.count)])
    }
    var survey = FileSurvey(encoding: encoding)
    for (position, piece) in pieces.enumerated() { try survey.scan(piece, isLast: position == pieces.count - 1) }
    var (records, notes) = ([FileRecord](), [FileFinding]())
    var reader = RecordReader(try survey.parser(format, fileName: name, notes: &notes), encoding: encoding)
    for (position, piece) in pieces.enumerated() {
        try reader.read(piece, isLast: position == pieces.count - 1, into: &records)
    }
    return (records, notes + reader.notes)
}

/// Parses `text`, and returns each record as `line:key=value`.
func lines(
    _ text: String, _ format: FileFormat? = nil, named name: String = "-", piece: Int = 1 << 20
) throws(FileFinding) -> [String] {
    try read(Array(text.utf8), format, named: name, piece: piece).records.map { "\($0.line):\($0.pair)" }
}

extension FileRecord {
    var pair: String { String(decoding: key, as: UTF8.self) + "=" + String(decoding: value, as: UTF8.self) }
}

/// A deterministic random number generator (SplitMix64).
struct SeededNumbers: RandomNumberGenerator {
    var state: UInt64

    mutating func next() -> UInt64 {
        state &+= 0x9E37_79B9_7F4A_7C15
        var number = state
        number = (number ^ (number >> 30)) &* 0xBF58_476D_1CE4_E5B9
        number = (number ^ (number >> 27)) &* 0x94D0_49BB_1331_11EB
        return number ^ (number >> 31)
    }
}

extension String {
    /// Encodes the string as UTF-16, as some Windows editors do, with an optional byte order mark.
    func utf16Bytes(isBigEndian: Bool, hasMark: Bool) -> [UInt8] {
        let units: [UInt16] = hasMark ? [0xFEFF] + utf16 : Array(utf16)
        return units.flatMap { unit -> [UInt8] in
            let (high, low) = (UInt8(unit >> 8), UInt8(unit & 0xFF))
            return isBigEndian ? [high, low] : [low, high]
        }
    }
}
