import FlotillaText
import FlotillaWire
import NIOCore

/// Splits text that arrives in chunks into one message for each line that is not blank.
///
/// A line ends with LF, CR LF or CR. In binary input, only LF ends a line, and only empty lines are skipped.
struct MessageLines {
    struct Line: Equatable {
        let number: Int
        let body: ByteBuffer
    }

    private let isBinary: Bool
    private let mayBeCutOff: Bool
    private var decoder: TextDecoder
    private var pending: [UInt8] = []
    private var number = 1
    private var followsCarriageReturn = false

    /// - Parameter mayBeCutOff: Whether the input comes from a program, which can die in the middle of a line.
    init(encoding: TextEncoding?, mayBeCutOff: Bool) {
        (isBinary, self.mayBeCutOff, decoder) = (encoding == .binary, mayBeCutOff, TextDecoder(forImport: encoding))
    }

    /// Returns the lines that a chunk completes, and the reason why the input cannot be read beyond them, if any.
    mutating func read(_ piece: [UInt8], isLast: Bool) -> (lines: [Line], finding: FileFinding?) {
        var (text, lines) = ([UInt8](), [Line]())
        var finding: FileFinding?
        do { try decoder.decode(piece, isLast: isLast, into: &text) } catch { finding = error }
        var rest = text[...]
        while let end = rest.firstIndex(where: { [isBinary] in $0 == .lineFeed || $0 == .carriageReturn && !isBinary })
        {
            pending += rest[..<end]
            if !followsCarriageReturn || !pending.isEmpty || rest[end] == .carriageReturn { endLine(&lines) }
            followsCarriageReturn = rest[end] == .carriageReturn
            rest = rest[(end + 1)...]
        }
        pending += rest
        guard pending.count <= Limits.commandBytesMax else {
            return (lines, FileFinding(line: number, "has more than \(Limits.commandBytesMax) bytes"))
        }
        guard isLast, finding == nil else { return (lines, finding) }
        guard !mayBeCutOff || pending.isEmpty else {
            return (lines, FileFinding(line: number, "has no line end, so it may be cut off and was not added"))
        }
        endLine(&lines)
        return (lines, nil)
    }

    private mutating func endLine(_ lines: inout [Line]) {
        var text = pending[...]
        // Concatenated files can have a byte order mark on any line.
        while !isBinary, text.starts(with: UTF8Text.mark) { text = text.dropFirst(UTF8Text.mark.count) }
        if text.contains(where: { [isBinary] in isBinary || $0 != .space && $0 != .tab }) {
            lines.append(Line(number: number, body: ByteBuffer(bytes: text)))
        }
        pending = []
        number += 1
    }
}
