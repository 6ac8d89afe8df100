import Testing

@testable import FlotillaControl
@testable import FlotillaText

/// Tests reading TSV incrementally from a pipe.
@Suite struct RecordReaderTests {
    private let fresh = { RecordReader(LineReader(encoding: nil), encoding: nil) }

    /// Feeds the chunks to `reader`, and returns the records that each chunk completes. An empty chunk ends the input.
    private func read(_ pieces: [[UInt8]], _ reader: inout RecordReader) throws(FileFinding) -> [[String]] {
        var pairs: [[String]] = []
        for piece in pieces {
            var records: [FileRecord] = []
            try reader.read(piece, isLast: piece.isEmpty, into: &records)
            pairs.append(records.map { "\($0.line):\($0.pair)" })
        }
        return pairs
    }

    @Test func `a record is returned as soon as its line is complete`() throws {
        var reader = fresh()
        let pieces = ["\u{FEFF}a", "\t1", "\n", "b\t2\nc\t3\r\nd", "\t\"4\"", ""]
        #expect(
            try read(pieces.map { Array($0.utf8) }, &reader)
                == [[], [], ["1:a=1"], ["2:b=2", "3:c=3"], [], ["4:d=\"4\""]])
        #expect(reader.notes.map(\.line) == [4], "its quotes are stored")
    }

    @Test func `empty input and a final line without a newline are handled at the end of the input`() throws {
        var (empty, short) = (fresh(), fresh())
        #expect(try read([[]], &empty) == [[]])
        #expect(try read([Array("a\t1".utf8), []], &short) == [[], ["1:a=1"]])
    }

    @Test func `the records before an invalid line are still returned`() throws {
        var reader = fresh()
        var records: [FileRecord] = []
        #expect(throws: FileFinding(line: 3, "no TAB between key and value")) {
            try reader.read(Array("a\t1\nb\t2\nbroken\nc\t3\n".utf8), isLast: false, into: &records)
        }
        #expect(records.map(\.pair) == ["a=1", "b=2"])
    }

    @Test func `a byte order mark selects the encoding of all later chunks`() throws {
        for isBigEndian in [false, true] {
            var reader = fresh()
            let first = "a\tZoë\r\n".utf16Bytes(isBigEndian: isBigEndian, hasMark: true)
            let second = "б\t2\r\n".utf16Bytes(isBigEndian: isBigEndian, hasMark: false)
            #expect(try read([first, second, []], &reader) == [["1:a=Zoë"], ["2:б=2"], []])
        }
    }

    @Test func `a UTF-8 character that is split across chunks is not reported as invalid`() throws {
        var reader = fresh()
        #expect(try read([Array("a\té\nb\t".utf8) + [0xC3], [0xA9, 0x0A]], &reader) == [["1:a=é"], ["2:b=é"]])
    }

    @Test func `the records before text in another encoding are still returned`() throws {
        var reader = fresh()
        var records: [FileRecord] = []
        let finding = #expect(throws: FileFinding.self) {
            try reader.read(Array("a\t1\nb\t".utf8) + [0xE9, 0x0A], isLast: false, into: &records)
        }
        #expect(records.map(\.pair) == ["a=1"] && finding?.line == 2)
    }
}
