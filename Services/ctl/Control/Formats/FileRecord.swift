import FlotillaText
import FlotillaWire

/// A key-value pair that was read from an imported file.
struct FileRecord: Equatable, Sendable {
    /// The size of an encoded put command without its key and value: the command's tag and two lengths.
    private static let putBytes = 9
    /// The maximum length of a record in a file: enough for the largest command that a cluster can accept, even if
    /// every byte is escaped.
    static let textBytesMax = 6 * Limits.commandBytesMax + (64 << 10)

    /// The line on which the record begins, counted from 1.
    let line: Int
    let key: [UInt8]
    let value: [UInt8]

    /// Creates a record after checking its size.
    ///
    /// - Throws: `FileFinding` if the key is empty, or the pair is too large for any cluster.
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

/// Parses records incrementally from UTF-8 text that arrives in chunks.
protocol RecordParser: Sendable {
    /// Parses the next chunk of text, and appends the completed records to `records`. If this throws, `records`
    /// contains only records from before the invalid line.
    ///
    /// - Parameter isLast: whether this is the last chunk of the file.
    mutating func read(_ text: [UInt8], isLast: Bool, into records: inout [FileRecord]) throws(FileFinding)

    /// The warnings about the text that has been parsed so far.
    var notes: [FileFinding] { get }
}

extension RecordParser {
    /// Throws if the unfinished record that starts at `line` already exceeds `FileRecord.textBytesMax`, so that
    /// malformed input cannot exhaust the memory.
    func check(_ openBytes: Int, since line: Int) throws(FileFinding) {
        guard openBytes > FileRecord.textBytesMax else { return }
        throw FileFinding(line: line, "the record that begins here is too long: is a newline or a quote missing?")
    }
}
