import Testing

@testable import FlotillaControl
@testable import FlotillaText

/// Tests the literal reading of TSV when no format is specified, as for the output of programs and of `flotilla list`.
@Suite struct LineReaderTests {
    @Test(arguments: [1, 2, 3, 7, 1_000])
    func `lines end with LF, CR LF or EOF, and the value is everything after the first TAB`(piece: Int) throws {
        let text = "a\t1\r\nb\t2\n\n\r\nc\tx\ty\nd\t\n  \n\t\t\ne\t\"5\"\rx\nkey\tvalue"
        #expect(
            try lines(text, piece: piece) == ["1:a=1", "2:b=2", "5:c=x\ty", "6:d=", "9:e=\"5\"\rx", "10:key=value"])
    }

    @Test(arguments: [1, 1_000])
    func `a line without a TAB or without a key is reported with its line number`(piece: Int) {
        #expect(throws: FileFinding(line: 3, "no TAB between key and value")) {
            try lines("a\t1\n\nno tab here\nb\t2\n", piece: piece)
        }
        #expect(throws: FileFinding(line: 1, "the key is empty")) { try lines("\tvalue\n", piece: piece) }
    }

    @Test(arguments: [1, 1_000])
    func `a carriage return is part of a value, unless it may be a line ending`(piece: Int) throws {
        #expect(try lines("a\t1\rb\t2\n", piece: piece) == ["1:a=1\rb\t2"])
        #expect(try lines("a\t1\r2\r", piece: piece) == ["1:a=1\r2"])
        let finding = try #require(throws: FileFinding.self) { try lines("a\t1\rb\t2\r", piece: piece) }
        #expect(finding.text.contains("--format tsv for lines"))
        #expect(try lines("a\t1\rb\t2\r\rc\t3", .tsv, piece: piece) == ["1:a=1", "2:b=2", "4:c=3"])
    }

    @Test(arguments: [
        "My report\t\na\t1\n", "key\tvalue\na\t1\n", "value\tremarks\tkey\n1\t\ta\n", "a\t1\t\nb\t2\t\n",
        "7\ta\t1\n8\tb\t2\n",
    ])
    func `lines that look like spreadsheet output are stored literally, with a note`(text: String) throws {
        let file = try read(Array(text.utf8))
        #expect(file.records.count == 2)
        #expect(file.notes.map(\.line) == [1])
        #expect(try read(Array("a\t\nb\t\n".utf8)).notes.isEmpty, "values may be empty")
    }

    @Test func `a file with a TAB in every line is read as TSV despite its extension, with a note`() throws {
        for name in ["x.csv", "x.json", "x.jsonl"] {
            let file = try read(Array("a\t\"1\"\n\nb\t2,3".utf8), named: name)
            #expect(file.records.map(\.pair) == ["a=\"1\"", "b=2,3"])
            #expect(file.notes.first?.text.contains("is read as TSV") == true)
        }
        #expect(try lines("key,value\na,1\t2\n", named: "x.csv") == ["2:a=1\t2"])
        #expect(try lines("key,value\ra,1\t2\r", named: "x.csv") == ["2:a=1\t2"])
        #expect(try lines("{\"key\":\"a\",\t\"value\":\"1\"}\n", named: "x.jsonl") == ["1:a=1"])
    }

    @Test func `exported TSV whose first line is a JSON object can be read from UTF-16`() throws {
        let bytes = "{\"key\":\"a\",\"value\":\"\\n\"}\r\nb\t2\r\n".utf16Bytes(isBigEndian: false, hasMark: true)
        #expect(try read(bytes).records.map(\.pair) == ["a=\n", "b=2"])
    }

    @Test func `a byte order mark is not part of the first key, and UTF-16 is decoded`() throws {
        #expect(try lines("\u{FEFF}a\t1\n") == ["1:a=1"])
        for isBigEndian in [false, true] {
            let bytes = "a\tZoë 👩\r\nб\t2\r\n".utf16Bytes(isBigEndian: isBigEndian, hasMark: true)
            #expect(try read(bytes, piece: 3).records.map(\.pair) == ["a=Zoë 👩", "б=2"])
        }
    }

    @Test func `bytes that are not text are stored unchanged, but only with the encoding binary`() throws {
        let bytes: [UInt8] = [0xFF, 0xFE, 9, 0xE9, 0, 13, 10, 0xEF, 0xBB, 0xBF, 9, 0x80]
        #expect(throws: FileFinding.self) { try read(bytes) }
        let file = try read(bytes, encoding: .binary)
        #expect(file.records.map(\.key) == [[0xFF, 0xFE], UTF8Text.mark])
        #expect(file.records.map(\.value) == [[0xE9, 0, 13], [0x80]])
    }

    @Test func `spreadsheet-style quotes are stored literally, with a note`() throws {
        #expect(try read(Array("a\t1\nb\t\"x \"\"y\"\"\"\n".utf8)).notes.map(\.line) == [2])
        let file = try read(Array("a\t1\t2\r\nb\t\"first, second\"\r\nc\t\"x\"\r\n".utf8))
        #expect(file.notes.map(\.line) == [1, 2], "each kind of note is made once")
    }

    @Test func `a key or value above the size limit is rejected with its line number`() throws {
        let key = String(repeating: "k", count: 4_097)
        #expect(throws: FileFinding(line: 2, "the key has 4097 bytes, the limit is 4096")) {
            try lines("a\t1\n\(key)\t2\n")
        }
        var long = Array("a\t1\nb\t".utf8) + [UInt8](repeating: 0x78, count: (16 << 20) - 10)
        #expect(try read(long).records.count == 2)
        long.append(0x78)
        #expect(throws: FileFinding(line: 2, "the value has 16777207 bytes, the limit is 16777206")) { try read(long) }
    }
}
