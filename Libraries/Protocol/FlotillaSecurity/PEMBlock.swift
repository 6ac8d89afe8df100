#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// What stands in a file between `-----BEGIN LABEL-----` and `-----END LABEL-----`.
struct PEMBlock: Equatable, Sendable {
    var label: String
    /// What the text between them encodes.
    var bytes: [UInt8]
    /// Whether these bytes are encrypted with a password.
    var isEncrypted: Bool
    /// The line where the block begins, from 1 on.
    var line: Int

    /// Reads all blocks of a file; what stands around them is for people.
    ///
    /// - Returns: also the numbers of lines that end a block which has not begun.
    static func read(_ file: SecurityFile) throws(SecurityFileError) -> (blocks: [PEMBlock], strayEnds: [Int]) {
        // In DER, certificates and keys begin with a sequence that is longer than 127 bytes.
        if file.bytes.starts(with: [0x30, 0x81]) || file.bytes.starts(with: [0x30, 0x82]) {
            throw SecurityFileError("\(file.path) is in DER, and must be in PEM: 'openssl' converts it")
        }
        var blocks: [PEMBlock] = []
        var strayEnds: [Int] = []
        var start: (label: String, line: Int)?
        var (text, isEncrypted) = ("", false)
        let lines = try file.text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
        for (number, line) in zip(1..., lines) {
            guard let (begun, place) = start else {
                if label("END", line.drop(while: \.isWhitespace)) != nil { strayEnds.append(number) }
                // Files that were joined keep the marks that some editors begin them with.
                guard let label = label("BEGIN", line.drop { $0 == "\u{FEFF}" }) else { continue }
                start = (label, number)
                (text, isEncrypted) = ("", label.hasPrefix("ENCRYPTED"))
                continue
            }
            if label("END", line) == begun {
                guard let bytes = Data(base64Encoded: text), !bytes.isEmpty else {
                    throw SecurityFileError("\(file.path): the block that begins in line \(place) is not valid PEM")
                }
                blocks.append(PEMBlock(label: begun, bytes: Array(bytes), isEncrypted: isEncrypted, line: place))
                start = nil
            } else if line.contains(":") {
                // An old way to encrypt keys says so before them.
                if line.contains("ENCRYPTED") { isEncrypted = true }
            } else {
                text += line.filter { !$0.isWhitespace }
            }
        }
        if let start {
            throw SecurityFileError("\(file.path): the block that begins in line \(start.line) has no END line")
        }
        return (blocks, strayEnds)
    }

    private static func label(_ edge: String, _ line: Substring) -> String? {
        let (start, end) = ("-----\(edge) ", "-----")
        guard let last = line.lastIndex(where: { !$0.isWhitespace }) else { return nil }
        let line = line[...last]
        guard line.hasPrefix(start), line.hasSuffix(end), line.count > start.count + end.count else { return nil }
        return String(line.dropFirst(start.count).dropLast(end.count))
    }
}
