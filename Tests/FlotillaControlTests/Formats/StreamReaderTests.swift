import Testing

@testable import FlotillaControl
@testable import FlotillaText

/// TSV that comes through a pipe.
@Suite struct StreamReaderTests {
    /// The pairs that each piece of a text makes whole.
    private func read(_ pieces: [[UInt8]], _ reader: inout StreamReader) throws(FileFinding) -> [[String]] {
        var pairs: [[String]] = []
        for piece in pieces {
            var records: [FileRecord] = []
            try reader.read(piece, isLast: piece.isEmpty, into: &records)
            pairs.append(records.map { "\($0.line):\($0.pair)" })
        }
        return pairs
    }

    @Test func `a record is there as soon as its line is whole`() throws {
        var reader = StreamReader()
        let pieces = ["\u{FEFF}a", "\t1", "\n", "b\t2\nc\t3\r\nd", "\t\"4\"", ""]
        #expect(
            try read(pieces.map { Array($0.utf8) }, &reader)
                == [[], [], ["1:a=1"], ["2:b=2", "3:c=3"], [], ["4:d=\"4\""]])
        #expect(reader.notes.map(\.line) == [4], "its quotes are stored")
    }

    @Test func `nothing, or a line without an end, is read at the end`() throws {
        var (empty, short) = (StreamReader(), StreamReader())
        #expect(try read([[]], &empty) == [[]])
        #expect(try read([Array("a\t1".utf8), []], &short) == [[], ["1:a=1"]])
    }

    @Test func `what comes before a line that can't be used is kept`() throws {
        var reader = StreamReader()
        var records: [FileRecord] = []
        #expect(throws: FileFinding(line: 3, "no TAB between key and value")) {
            try reader.read(Array("a\t1\nb\t2\nbroken\nc\t3\n".utf8), isLast: false, into: &records)
        }
        #expect(records.map(\.pair) == ["a=1", "b=2"])
    }

    @Test func `the first lines tell the encoding`() throws {
        for isBigEndian in [false, true] {
            var reader = StreamReader()
            let first = "a\tZoë\r\n".utf16Bytes(isBigEndian: isBigEndian, hasMark: true)
            let second = "б\t2\r\n".utf16Bytes(isBigEndian: isBigEndian, hasMark: false)
            #expect(try read([first, second, []], &reader) == [["1:a=Zoë"], ["2:б=2"], []])
        }
    }

    @Test func `a character whose other half is still to come is no stray byte`() throws {
        var reader = StreamReader()
        #expect(try read([Array("a\té\nb\t".utf8) + [0xC3], [0xA9, 0x0A]], &reader) == [["1:a=é"], ["2:b=é"]])
        #expect(reader.notes.isEmpty)
        var literal = StreamReader()
        _ = try read([[0x61, 0x09, 0xE9, 0x0A]], &literal)
        #expect(literal.notes.map(\.line) == [1])
    }
}
