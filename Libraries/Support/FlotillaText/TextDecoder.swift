import Foundation

/// The encoding that a user has named for a file.
package struct TextEncoding: Equatable, Sendable {
    /// Bytes that are used without conversion or validation.
    package static let binary = TextEncoding(name: "binary")
    fileprivate static let utf8 = TextEncoding(name: "UTF-8")

    fileprivate let name: String

    fileprivate init(name: String) { self.name = name }

    /// Returns `nil` unless `word` is `binary` or an encoding that `iconv` knows.
    package init?(_ word: String) {
        name = word.lowercased()
        // An empty name would select the locale's encoding, and a suffix such as //IGNORE would drop input.
        guard self == .binary || !word.isEmpty && !word.contains("/") && Converter(from: self) != nil else {
            return nil
        }
    }
}

/// Converts text that arrives in chunks to UTF-8. The encoding is never guessed: it is what the text's byte order mark
/// names, or else what the user has named, or else UTF-8.
package struct TextDecoder {
    private static let marks: [(bytes: [UInt8], encoding: String)] = [
        (UTF8Text.mark, "UTF-8"), ([0xFF, 0xFE, 0, 0], "UTF-32LE"), ([0, 0, 0xFE, 0xFF], "UTF-32BE"),
        ([0xFF, 0xFE], "UTF-16LE"), ([0xFE, 0xFF], "UTF-16BE"),
    ]
    private static let otherFiles: [(bytes: [UInt8], reason: String)] = [
        ([0x1F, 0x8B, 0x08], "the file is compressed; unpack it first"),
        ([0x50, 0x4B, 0x03, 0x04], "the file is a workbook or an archive; save it as CSV"),
    ]

    private var encoding: TextEncoding?
    private let advice: String
    private var converter: Converter?
    /// The bytes of an incomplete mark or character at the end of the previous chunk.
    private var rest: [UInt8] = []
    private var lines = LineCounter()

    /// - Parameter advice: what the user can do about text in another encoding.
    package init(_ encoding: TextEncoding?, advice: String) {
        self.encoding = encoding
        self.advice = advice
    }

    /// Whether the text read so far had to be converted, because it is not UTF-8.
    package var converts: Bool { !["utf-8", "utf8", "binary"].contains(encoding?.name.lowercased() ?? "utf-8") }

    /// Appends the complete characters of the next chunk to `text`. If this throws, `text` ends at the invalid bytes.
    ///
    /// - Parameter isLast: Whether this chunk is the end of the file.
    package mutating func decode(_ piece: [UInt8], isLast: Bool, into text: inout [UInt8]) throws(FileFinding) {
        guard encoding != .binary else { return text += piece }
        rest += piece
        if converter == nil { try begin(isLast: isLast) }
        guard let converter else { return }
        let start = text.count
        var isValid = converter.convert(&rest, isLast: isLast, into: &text)
        // UTF-16 without a byte order mark can be valid UTF-8, but then has zero bytes. Glibc accepts the obsolete
        // sequences that begin above 0xF4.
        if encoding == nil, let invalid = text[start...].firstIndex(where: { $0 == 0 || $0 > 0xF4 }) {
            text.removeSubrange(invalid...)
            isValid = false
        }
        for byte in text[start...] { lines.scan(byte) }
        guard !isValid else { return }
        throw FileFinding(line: lines.line, "is not \((encoding ?? .utf8).name) text; \(advice)")
    }

    /// Reads the byte order mark, if any, and creates the converter. Does nothing while more bytes could complete a
    /// mark.
    private mutating func begin(isLast: Bool) throws(FileFinding) {
        let beginnings = Self.marks.map(\.bytes) + Self.otherFiles.map(\.bytes)
        guard isLast || !beginnings.contains(where: { $0.count > rest.count && $0.starts(with: rest) }) else { return }
        if let other = Self.otherFiles.first(where: { rest.starts(with: $0.bytes) }) { throw FileFinding(other.reason) }
        if let mark = Self.marks.first(where: { rest.starts(with: $0.bytes) }) {
            rest.removeFirst(mark.bytes.count)
            encoding = TextEncoding(name: mark.encoding)
        }
        converter = Converter(from: encoding ?? .utf8)
        guard converter != nil else { throw FileFinding("this system cannot read \((encoding ?? .utf8).name)") }
    }
}

/// A conversion to UTF-8 by the C library's `iconv`.
private final class Converter {
    private let descriptor: iconv_t

    init?(from encoding: TextEncoding) {
        guard let descriptor = iconv_open("UTF-8", encoding.name), Int(bitPattern: descriptor) != -1 else { return nil }
        self.descriptor = descriptor
    }

    deinit { iconv_close(descriptor) }

    /// Moves the complete characters of `input` to `text`, and returns whether the input is valid so far.
    func convert(_ input: inout [UInt8], isLast: Bool, into text: inout [UInt8]) -> Bool {
        var (left, failure) = (input.count, E2BIG)
        input.withUnsafeMutableBytes { bytes in
            var next = bytes.baseAddress?.assumingMemoryBound(to: CChar.self)
            while failure == E2BIG { failure = write(to: &text) { iconv(descriptor, &next, &left, &$0, &$1) } }
        }
        input.removeFirst(input.count - left)
        // Some encodings hold back a letter, because an accent may follow it.
        if isLast, failure == 0 { failure = write(to: &text) { iconv(descriptor, nil, nil, &$0, &$1) } }
        return failure == 0 || failure == EINVAL && !isLast
    }

    /// Appends what one call of `iconv` writes, and returns the call's error number, or 0.
    private func write(
        to text: inout [UInt8], _ call: (inout UnsafeMutablePointer<CChar>?, inout Int) -> Int
    ) -> Int32 {
        withUnsafeTemporaryAllocation(byteCount: 64 << 10, alignment: 1) { buffer in
            var (next, space) = (buffer.baseAddress?.assumingMemoryBound(to: CChar.self), buffer.count)
            let failure = call(&next, &space) < 0 ? errno : 0
            text += buffer.dropLast(space)
            return failure
        }
    }
}
