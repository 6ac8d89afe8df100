import FlotillaText

/// Reads one record from each JSON object. It accepts JSON Lines, and also an array of objects on any number of lines.
struct ObjectReader: RecordParser {
    private var object: [UInt8] = []
    private var objectLine = 1
    private var depth = 0
    private var isInString = false
    private var isEscaped = false
    private var lines = LineCounter()
    /// The line on which the enclosing JSON array begins; `nil` outside an array.
    private var arrayLine: Int?
    /// How many bytes of a byte order mark have been read so far.
    private var markCount = 0
    private var noted = FileNotes()

    var notes: [FileFinding] { noted.all }

    mutating func read(_ text: [UInt8], isLast: Bool, into records: inout [FileRecord]) throws(FileFinding) {
        for byte in text {
            let line = lines.line
            lines.scan(byte)
            if depth > 0 {
                object.append(byte)
                try follow(byte, line)
                if depth == 0 { records.append(try ObjectText.read(object, line: objectLine, notes: &noted)) }
            } else if byte == UTF8Text.mark[markCount] {
                // Concatenated files may have byte order marks between their objects.
                markCount = (markCount + 1) % UTF8Text.mark.count
            } else if markCount > 0 {
                throw FileFinding(line: line, "is not a JSON object")
            } else if byte == .openingBrace {
                object = [byte]
                objectLine = line
                depth = 1
            } else if byte == UInt8(ascii: "[") {
                arrayLine = line
            } else if byte == UInt8(ascii: "]") {
                arrayLine = nil
            } else if !" \t\r\n,".utf8.contains(byte) {
                throw FileFinding(line: line, "is not a JSON object")
            }
        }
        if depth > 0 {
            try check(object.count, since: objectLine)
            guard !isLast else { throw FileFinding(line: objectLine, "the object that begins here is never closed") }
        }
        if isLast, markCount > 0 { throw FileFinding(line: lines.line, "is not a JSON object") }
        if isLast, let arrayLine { throw FileFinding(line: arrayLine, "the array that begins here is never closed") }
    }

    private mutating func follow(_ byte: UInt8, _ line: Int) throws(FileFinding) {
        if isInString {
            guard byte != .lineFeed, byte != .carriageReturn else {
                throw FileFinding(line: line, "a string has no closing quote")
            }
            if !isEscaped, byte == .quote { isInString = false }
            isEscaped = !isEscaped && byte == .backslash
            return
        }
        switch byte {
        case .quote: isInString = true
        case .openingBrace, UInt8(ascii: "["): depth += 1
        case UInt8(ascii: "}"), UInt8(ascii: "]"): depth -= 1
        default: break
        }
    }
}
