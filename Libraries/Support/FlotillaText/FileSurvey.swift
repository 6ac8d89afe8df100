/// Detects a file's text encoding, and whether the file is tab-separated. Both must be known before decoding starts.
///
/// Pass all bytes of the file to `scan`, in order and exactly once.
package struct FileSurvey: Sendable {
    /// The maximum number of bytes from the start of the file that are kept in `head`.
    private static let headBytes = 64 << 10

    package private(set) var head: [UInt8] = []
    package private(set) var byteCount = 0
    private var lines = LineCounter()
    /// The bytes of an incomplete UTF-8 character at the end of the input scanned so far.
    private var rest: [UInt8] = []
    private var hasLineFeed = false
    private var hasReturn = false
    private var hasTab = false
    /// Whether any completed, non-empty line contains no tab.
    private var hasLineWithoutTab = false
    private var lineHasTab = false
    private var lineIsEmpty = true
    private var hasZero = false
    /// The number of the first line that contains a multi-byte UTF-8 character.
    private var longCharacterLine: Int?
    private var strayByteLine: Int?

    package init() {}

    /// The number of the first line that contains invalid UTF-8, or `nil` if there is none.
    package var strayLine: Int? { strayByteLine ?? (rest.isEmpty ? nil : lines.line) }

    /// Examines the next bytes of the file.
    package mutating func scan(_ piece: [UInt8]) {
        byteCount += piece.count
        head += piece.prefix(Self.headBytes - head.count)
        let bytes = rest.isEmpty ? piece : rest + piece
        rest = []
        var position = 0
        while position < bytes.count {
            let byte = bytes[position]
            lines.scan(byte)
            if byte < 0x80 {
                scanCharacter(byte)
                position += 1
                continue
            }
            lineIsEmpty = false
            switch UTF8Text.character(at: position, in: bytes) {
            case .whole(let count):
                longCharacterLine = longCharacterLine ?? lines.line
                position += count
            case .none:
                strayByteLine = strayByteLine ?? lines.line
                position += 1
            case .cutOff:
                rest = Array(bytes[position...])
                return
            }
        }
    }

    private mutating func scanCharacter(_ byte: UInt8) {
        switch byte {
        case .lineFeed:
            hasLineFeed = true
            if !lineHasTab, !lineIsEmpty { hasLineWithoutTab = true }
            (lineHasTab, lineIsEmpty) = (false, true)
        case .carriageReturn: hasReturn = true
        case .tab: (hasTab, lineHasTab) = (true, true)
        default:
            if byte == 0 { hasZero = true }
            lineIsEmpty = false
        }
    }

    /// Whether every non-empty line contains a tab, so that the file can be read as tab-separated keys and values. That
    /// format is the default if no format is specified.
    package var isPlainTSV: Bool {
        hasTab && !hasLineWithoutTab && (lineHasTab || lineIsEmpty) && (hasLineFeed || !hasReturn) && utf16Order == nil
    }

    /// Returns the detected encoding of the file, or throws if the file is not text in a supported encoding.
    ///
    /// - Parameter keepsBytes: Whether to treat invalid UTF-8 as binary data instead of as text in another encoding.
    package func encoding(keepsBytes: Bool = false) throws(FileFinding) -> TextEncoding {
        try refuseOtherFiles()
        if let isBigEndian = utf16Order, !keepsBytes || hasLines(isBigEndian: isBigEndian) {
            return .utf16(isBigEndian: isBigEndian)
        }
        guard let line = strayLine, !keepsBytes else { return .utf8 }
        if let other = longCharacterLine {
            throw FileFinding(line: line, "is not UTF-8, but line \(other) is; save the file as UTF-8")
        }
        guard !hasZero else {
            throw FileFinding(line: line, "is not UTF-8, nor any other text; save the file as UTF-8")
        }
        return .windows1252
    }

    private func refuseOtherFiles() throws(FileFinding) {
        if head.starts(with: [0x1F, 0x8B, 0x08]) { throw FileFinding("the file is compressed; unpack it first") }
        if head.starts(with: [0x50, 0x4B, 0x03, 0x04]) {
            throw FileFinding("the file is a workbook or an archive; save it as CSV")
        }
        if head.starts(with: [0xFF, 0xFE, 0, 0]) || head.starts(with: [0, 0, 0xFE, 0xFF]) {
            throw FileFinding("the file is UTF-32; save it as UTF-8")
        }
    }

    /// Whether the file is big-endian UTF-16; `nil` if it is not UTF-16. A file counts as UTF-16 if it begins with a
    /// byte order mark or with two ASCII characters in that encoding.
    private var utf16Order: Bool? {
        if head.starts(with: [0xFF, 0xFE]) { return false }
        if head.starts(with: [0xFE, 0xFF]) { return true }
        switch head.prefix(4).map({ $0 == 0 }) {
        case [false, true, false, true]: return false
        case [true, false, true, false]: return true
        default: return nil
        }
    }

    /// Whether each line in `head`, decoded as UTF-16, contains a tab or starts a JSON object. Binary keys and values
    /// can resemble UTF-16 by accident, but the separators of all their lines will not.
    private func hasLines(isBigEndian: Bool) -> Bool {
        var (hasRecord, isBlank, hasLineEnd) = (false, true, false)
        for position in stride(from: 0, to: head.count - 1, by: 2) {
            let (high, low) = (head[position + (isBigEndian ? 0 : 1)], head[position + (isBigEndian ? 1 : 0)])
            switch high == 0 ? low : UInt8.max {
            case .lineFeed:
                guard hasRecord || isBlank else { return false }
                (hasRecord, isBlank, hasLineEnd) = (false, true, true)
            case .tab: hasRecord = true
            case .openingBrace where isBlank: hasRecord = true
            case .space, .carriageReturn: break
            default:
                // A byte order mark at the start of the file does not count as content of the first line.
                if position > 0 || high != 0xFE { isBlank = false }
            }
        }
        return hasLineEnd || (hasRecord && !head.contains(.lineFeed))
    }
}
