import FlotillaWire
import NIOCore

/// Encodings that several types of the queue share.
extension ByteBuffer {
    /// Writes a flag that says whether the number follows.
    mutating func writeOptional(_ number: (some FixedWidthInteger)?) {
        writeBool(number != nil)
        if let number { writeLittle(number) }
    }

    /// Writes a list of names and values, in the order of the names' bytes.
    mutating func writeTexts(_ texts: [String: String]) {
        writeList(texts.sorted { $0.key.utf8.lexicographicallyPrecedes($1.key.utf8) }) { buffer, text in
            buffer.writeWholeText(text.key)
            buffer.writeWholeText(text.value)
        }
    }
}

extension WireReader {
    mutating func optionalInteger<Number: FixedWidthInteger>() throws(WireError) -> Number? {
        try bool() ? try integer(as: Number.self) : nil
    }

    /// Reads a list of up to `limit` names and values.
    mutating func texts(limit: Int) throws(WireError) -> [String: String] {
        let pairs = try list(limit: limit) { (reader) throws(WireError) in
            (try reader.wholeText(), try reader.wholeText())
        }
        guard !pairs.isEmpty else { return [:] }
        let texts = Dictionary(pairs) { first, _ in first }
        guard texts.count == pairs.count else { throw WireError(.malformed, "a name occurs twice") }
        return texts
    }

    /// Reads an 8-byte count, and throws if the count does not fit into an `Int`.
    mutating func longCount() throws(WireError) -> Int {
        guard let count = Int(exactly: try integer(as: UInt64.self)) else {
            throw WireError(.limit, "a count is too large")
        }
        return count
    }
}
