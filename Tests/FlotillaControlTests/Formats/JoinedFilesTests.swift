import Testing

@testable import FlotillaControl
@testable import FlotillaText

/// Tests importing files that were concatenated, as with `cat`.
@Suite struct JoinedFilesTests {
    @Test(arguments: [
        ("x.tsv", "a\t1\r\n", "b\t2\r\n"), ("x.csv", "a,1\n", "\"b\",\"2\"\n"),
        ("x.csv", "key,value\r\na,1\r\n", "\"Key\",\"Value\",\r\nb,2\r\n"),
        ("x.csv", "key,value,escaped\na,1,\n", "key,value,escaped\nb,2,\n"),
        ("x.jsonl", "{\"key\":\"a\",\"value\":\"1\"}\n", "{\"key\":\"b\",\"value\":\"2\"}\n"),
    ])
    func `repeated byte order marks and header rows are skipped`(name: String, first: String, second: String) throws {
        let text = "\u{FEFF}\(first)\u{FEFF}\(second)"
        for bytes in [Array(text.utf8), text.utf16Bytes(isBigEndian: false, hasMark: false)] {
            for piece in [1, 1_000] {
                let file = try read(bytes, named: name, piece: piece)
                #expect(file.records.map(\.pair) == ["a=1", "b=2"])
                #expect(name == "x.jsonl" || file.notes.contains { $0.text.contains("left out") })
            }
        }
    }

    @Test(arguments: [
        ("key,value\na,1\nvalue,key\n2,b\n", 3, "header row with different columns"),
        (String(repeating: "a,1\n", count: 40) + "key,value\nb,2\n", 41, "header row with different columns"),
        ("March,\nkey,value\na,1\nApril,\nkey,value\nb,2\n", 5, "may have a title above it"),
        ("sep=,\nkey,value\na,1\nsep=,\nkey,value\nb,2\n", 5, "may have a title above it"),
    ])
    func `concatenated tables with uncertain layouts are rejected`(text: String, line: Int, reason: String) throws {
        let finding = try #require(throws: FileFinding.self) { try lines(text, .csv) }
        #expect(finding.line == line && finding.text.contains(reason), "\(finding)")
    }

    @Test func `exported records that look like a header row are imported as records`() throws {
        #expect(try lines("key,value,escaped\nkey,value,\nvalue,key,\n", .csv) == ["2:key=value", "3:value=key"])
    }

    @Test func `a header row or byte order mark that is stored as data gets a note`() throws {
        #expect(try read(Array("a\t1\nkey\tvalue\n".utf8)).notes.map(\.line) == [2])
        #expect(try read(Array("a\t1\nb\t2\u{FEFF}c\t3\n".utf8)).notes.map(\.line) == [2])
        let quoted = try read(Array("key,value\na,\"1\n\u{FEFF}2\"\n".utf8), .csv)
        #expect(quoted.records.map(\.pair) == ["a=1\n\u{FEFF}2"] && quoted.notes.map(\.line) == [2])
    }
}
