#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// One block of a PEM file, from `-----BEGIN LABEL-----` to `-----END LABEL-----`.
struct PEMBlock: Equatable, Sendable {
    var label: String
    /// The bytes decoded from the block's Base64 text.
    var bytes: [UInt8]
    /// Whether the block's contents are encrypted with a password.
    var isEncrypted: Bool
    /// The number of the block's `BEGIN` line, starting at 1.
    var line: Int

    /// Parses all PEM blocks in a file, and ignores any text between the blocks.
    ///
    /// - Returns: The blocks, and the numbers of the `END` lines that have no matching `BEGIN` line.
    static func read(_ file: SecurityFile) throws(SecurityFileError) -> (blocks: [PEMBlock], strayEnds: [Int]) {
        // Detect a DER file by its header, which starts an ASN.1 sequence of more than 127 bytes.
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
                // Skip byte order marks, which can appear in the middle of a file that was concatenated from several
                // files.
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
                // A legacy encrypted key has a header line such as `Proc-Type: 4,ENCRYPTED` before its Base64 text.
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
