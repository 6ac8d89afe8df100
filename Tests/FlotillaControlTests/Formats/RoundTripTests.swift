import FlotillaWire
import Testing

@testable import FlotillaControl
@testable import FlotillaText

/// Tests that exported data is imported again unchanged.
@Suite struct RoundTripTests {
    /// Text fragments, most of which have a special meaning in one of the file formats or in spreadsheets.
    private static let texts: [String] = [
        "a", "b", "key", "value", "yes", " ", "  ", "\t", "\n", "\r", "\r\n", ",", ";", "\"", "\"\"", "\\", "\\n",
        "\\x41", "=", "+", "-", "-5", ".5", "07", "1", "e", "true", "Mar", ":", "@", "＝", "#", "sep=", "{", "}", "[",
        "é", "👩", "\u{FEFF}", "\u{85}",
        "\u{2028}", "\u{0}", "\u{1B}[2J", "\u{7F}", "/", "'", "|",
    ]
    /// Invalid UTF-8 sequences, and the magic numbers of compressed files.
    private static let bytes: [[UInt8]] = [
        [0xFF], [0xFE], [0xC3], [0x80], [0xED, 0xA0, 0x80], [0x1F, 0x8B, 0x08], [0x50, 0x4B, 3, 4],
    ]
    /// The fragments from which random keys and values are built.
    private static let pieces: [[UInt8]] = texts.map { Array($0.utf8) } + bytes

    /// Returns `count` pseudo-random pairs, which are determined by `seed`.
    private func pairs(_ seed: UInt64, count: Int) -> [(key: [UInt8], value: [UInt8])] {
        var numbers = SeededNumbers(state: seed)
        func text(_ least: Int) -> [UInt8] {
            let count = Int.random(in: least...4, using: &numbers)
            return (0..<count).flatMap { _ in Self.pieces.randomElement(using: &numbers) ?? [] }
        }
        return (0..<count).map { _ in (text(1), text(0)) }
    }

    private func written(_ pairs: [(key: [UInt8], value: [UInt8])], _ format: FileFormat) -> [UInt8] {
        let writer = RecordWriter(format)
        var text = writer.head
        for pair in pairs { writer.append(key: pair.key, value: pair.value, to: &text) }
        return text
    }

    @Test(arguments: FileFormat.allCases)
    func `any bytes round-trip, even if the file's line endings or encoding change`(format: FileFormat) throws {
        for seed in 0..<400 as Range<UInt64> {
            let pairs = pairs(seed, count: Int(seed % 5) + 1)
            let bytes = written(pairs, format)
            let text = try #require(String(validating: bytes, as: UTF8.self), "it is text, whatever is stored")
            let saved: [[UInt8]] = [
                bytes, Array(text.replacing("\n", with: "\r\n").utf8), Array(text.replacing("\n", with: "\r").utf8),
                text.utf16Bytes(isBigEndian: false, hasMark: text.unicodeScalars.first != "\u{FEFF}"),
            ]
            // Test TSV both ways: it is read literally by default, and with spreadsheet rules under `--format tsv`.
            let ways: [FileFormat?] = format == .tsv ? [nil, .tsv] : [format]
            for given in ways {
                for (position, file) in saved.enumerated() where position < 2 || given != nil {
                    let records = try read(file, given, named: "x.\(format)", piece: Int(seed % 7) + 1).records
                    #expect(records.map(\.key) == pairs.map(\.key), "seed \(seed), \(position): \(text)")
                    #expect(records.map(\.value) == pairs.map(\.value), "seed \(seed), \(position): \(text)")
                }
            }
        }
    }

    @Test func `TSV export writes a plain line where that can be read back, and JSON otherwise`() {
        let pairs = [("a", "1"), ("b:c", "-5 C:\\x é"), ("d", "two\nlines"), ("e", "")]
        let text = written(pairs.map { (Array($0.0.utf8), Array($0.1.utf8)) }, .tsv)
        #expect(
            String(decoding: text, as: UTF8.self)
                == "a\t1\nb:c\t-5 C:\\x é\n{\"key\":\"d\",\"value\":\"two\\nlines\"}\n{\"key\":\"e\",\"value\":\"\"}\n")
    }

    @Test func `CSV export escapes cells only where necessary and marks the escaped rows`() {
        let pairs = [("a", "1"), ("b", "x, \"y\""), ("=1+1", "-5"), ("c", "two\nlines"), ("d", "+49 170")]
        let text = written(pairs.map { (Array($0.0.utf8), Array($0.1.utf8)) }, .csv)
        #expect(
            String(decoding: text, as: UTF8.self) == """
                \u{FEFF}key,value,escaped
                a,1,
                b,"x, ""y""\",
                \\=1+1,-5,yes
                c,two\\nlines,yes
                d,\\+49 170,yes

                """)
    }

    @Test func `CSV export escapes cells that a spreadsheet would reformat as a date or number`() {
        let cells = [
            ("15", "15"), ("-5", "-5"), ("0", "0"), ("-0", "\\-0"), ("007", "\\007"), ("1.5", "\\1.5"),
            ("-1.5", "\\-1.5"), ("5 Mai", "\\5 Mai"), ("5 €", "\\5 €"), ("wahr", "\\x77ahr"),
            ("1E5", "\\1E5"), ("123456789012", "\\123456789012"), ("2024-03-01", "\\2024-03-01"), ("3/4", "\\3/4"),
            ("10:30 pm", "\\10:30 pm"), ("SEPT2", "SEPT\\2"), ("true", "\\x74rue"), ("10.0.0.1", "10.0.0.1"),
            ("12 apples", "12 apples"),
        ]
        for (value, cell) in cells {
            let end = value == cell ? "" : "yes"
            let text = written([(Array("a".utf8), Array(value.utf8))], .csv)
            #expect(String(decoding: text, as: UTF8.self).hasSuffix("\na,\(cell),\(end)\n"), "\(value)")
        }
    }

    /// All separators are tested, because a spreadsheet splits the file at the list separator of its locale.
    @Test(arguments: [UInt8.comma, .semicolon, .tab])
    func `no exported CSV cell starts a spreadsheet formula`(separator: UInt8) {
        for seed in 0..<400 as Range<UInt64> {
            let file = written(pairs(seed, count: 5), .csv)
            for cell in cells(file, separator) where Double(cell) == nil {
                let shown = cell.drop { $0 == " " || $0 == "\"" }
                #expect(!"=+-@＝".contains(shown.first ?? " "), "seed \(seed): \(String(decoding: file, as: UTF8.self))")
            }
        }
    }

    /// Splits a file into cells as a spreadsheet does, where a quote is special only at the start of a cell.
    private func cells(_ file: [UInt8], _ separator: UInt8) -> [String] {
        var cells: [[UInt8]] = [[]]
        var (isInQuotes, isAtStart, isBehindQuote) = (false, true, false)
        for byte in file {
            if byte == .quote, isInQuotes || isAtStart || isBehindQuote {
                if isBehindQuote { cells[cells.count - 1].append(byte) }
                isBehindQuote = isInQuotes
                isInQuotes.toggle()
                isAtStart = false
                continue
            }
            isBehindQuote = false
            isAtStart = !isInQuotes && (byte == separator || byte == .lineFeed)
            if isAtStart { cells.append([]) } else { cells[cells.count - 1].append(byte) }
        }
        return cells.map { String(decoding: $0, as: UTF8.self) }
    }

    @Test func `random input never crashes the readers`() {
        var numbers = SeededNumbers(state: 1)
        let formats: [FileFormat?] = [nil, .tsv, .csv, .jsonl]
        for _ in 0..<3_000 {
            let count = Int.random(in: 0...12, using: &numbers)
            let bytes = (0..<count).flatMap { _ in Self.pieces.randomElement(using: &numbers) ?? [] }
            for format in formats {
                let records = (try? read(bytes, format, piece: Int.random(in: 1...9, using: &numbers)).records) ?? []
                #expect(records.allSatisfy { (1...Limits.keyBytes).contains($0.key.count) })
            }
        }
    }

    @Test(arguments: FileFormat.allCases)
    func `an export contains no control character that a terminal would interpret`(format: FileFormat) {
        var text: [UInt8] = []
        RecordWriter(format).append(key: Array("a".utf8), value: Array("\u{9B}2J".utf8), to: &text)
        #expect(VisibleText.lines(text) == text)
    }
}
