import FlotillaText
import FlotillaWire

/// A key and its value, as a file has them.
struct FileRecord: Equatable, Sendable {
    /// The bytes of a put besides its key and value: the kind of command, and both lengths.
    private static let putBytes = 9
    /// The longest text of a record that a cluster can accept, even if all of it is escaped.
    static let textBytesMax = 6 * Limits.commandBytesMax + (64 << 10)

    /// The line on which the record begins, counted from 1.
    let line: Int
    let key: [UInt8]
    let value: [UInt8]

    /// - Throws: if the key is empty, or the pair is too large for any cluster.
    init(line: Int, key: [UInt8], value: [UInt8]) throws(FileFinding) {
        guard !key.isEmpty else { throw FileFinding(line: line, "the key is empty") }
        guard key.count <= Limits.keyBytes else {
            throw FileFinding(line: line, "the key has \(key.count) bytes, the limit is \(Limits.keyBytes)")
        }
        let valueBytesMax = Limits.commandBytesMax - Self.putBytes - key.count
        guard value.count <= valueBytesMax else {
            throw FileFinding(line: line, "the value has \(value.count) bytes, the limit is \(valueBytesMax)")
        }
        self.line = line
        self.key = key
        self.value = value
    }
}

/// Parses records from UTF-8 text that arrives piece by piece.
protocol RecordParser: Sendable {
    /// Takes more text and appends the records that are now complete. If it throws, `records` gets only records from
    /// before the invalid line.
    ///
    /// - Parameter isLast: whether the file ends here.
    mutating func read(_ text: [UInt8], isLast: Bool, into records: inout [FileRecord]) throws(FileFinding)

    /// The notes on the text so far.
    var notes: [FileFinding] { get }
}

extension RecordParser {
    /// Throws if an unfinished record is too long, before it fills the memory.
    func check(_ openBytes: Int, since line: Int) throws(FileFinding) {
        guard openBytes > FileRecord.textBytesMax else { return }
        throw FileFinding(line: line, "the record that begins here is too long: is a newline or a quote missing?")
    }
}
