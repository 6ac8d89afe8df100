import Testing

@testable import FlotillaControl
@testable import FlotillaText

/// Tests reading CSV and TSV tables, as spreadsheets save them or as people write them.
@Suite struct TableTests {
    static let pairs = ["a=1", "b=x, \"y\"", "c=Zoë"]

    @Test(arguments: [
        "key,value\na,1\nb,\"x, \"\"y\"\"\"\nc,Zoë\n",
        "a,1\nb,\"x, \"\"y\"\"\"\nc,Zoë",
        "\u{FEFF}key,value\r\na,1\r\nb,\"x, \"\"y\"\"\"\r\nc,Zoë\r\n",
        "key,value\ra,1\rb,\"x, \"\"y\"\"\"\rc,Zoë\r",
        "key;value\r\na;1\r\nb;\"x, \"\"y\"\"\"\nc;Zoë\n",
        "key\tvalue\na\t1\nb\t\"x, \"\"y\"\"\"\nc\tZoë\n",
        "\"key\",\"value\"\n\"a\",\"1\"\n\"b\",\"x, \"\"y\"\"\"\n\"c\",\"Zoë\"\n",
        "key, value\na, 1\nb, \"x, \"\"y\"\"\"\nc, Zoë\n",
        "sep=;\nkey;value\na;1\nb;\"x, \"\"y\"\"\"\nc;Zoë\n",
        "sep=;\na;1\nb;\"x, \"\"y\"\"\"\nc;Zoë\n",
        "key,value,\na,1,\n,,\n  \n\nb,\"x, \"\"y\"\"\",\nc,Zoë,\n,\n",
        "Report of March,\n,\nKEY , Value\na,1\nb,\"x, \"\"y\"\"\"\nc,Zoë\n",
        "# Exported: 2026-03-01, 10:15\nThings,\nkey,value\na,1\nb,\"x, \"\"y\"\"\"\nc,Zoë\n",
        "value,remarks,key\n1,,a\n\"x, \"\"y\"\"\",no,b\nZoë,,c\n",
    ])
    func `all variants of a table yield the same records`(text: String) throws {
        for piece in [1, 2, 5, 1_000] {
            #expect(try read(Array(text.utf8), .csv, piece: piece).records.map(\.pair) == Self.pairs)
        }
    }

    @Test func `a first record that is too long for detecting the separator is rejected`() throws {
        let long = String(repeating: "x", count: 70_000)
        for row in ["a;\(long),5\n", "a,\(long)\n"] {
            let finding = try #require(throws: FileFinding.self) { try lines(row, .csv) }
            #expect(finding.line == 1 && finding.text.contains("write a row key,value above"), "\(finding)")
        }
        #expect(try lines("key;value\na;\(long),5\n", .csv) == ["2:a=\(long),5"])
    }

    @Test func `a table yields the same records in UTF-16 and in a named encoding`() throws {
        let text = "key;value\r\na;1\r\nb;\"x, \"\"y\"\"\"\r\nc;Zoë\r\n"
        for isBigEndian in [false, true] {
            let bytes = text.utf16Bytes(isBigEndian: isBigEndian, hasMark: true)
            #expect(try read(bytes, .csv, piece: 3).records.map(\.pair) == Self.pairs)
        }
        let ansi = text.unicodeScalars.map { UInt8($0.value) }
        let file = try read(ansi, .csv, piece: 3, encoding: TextEncoding("windows-1252"))
        #expect(file.records.map(\.pair) == Self.pairs && file.notes.isEmpty)
        let finding = try #require(throws: FileFinding.self) { try read(ansi, .csv) }
        #expect(finding.line == 4 && finding.text.contains("--encoding"), "\(finding)")
    }

    @Test func `with --format tsv, titles, header rows and quotes are interpreted`() throws {
        let text = "My things\t\n\t\nkey\tvalue\na\t\"x\t\"\"y\"\"\"\n{\"key\":\"b\",\"value\":\"\\n\"}\t\n"
        #expect(try lines(text, .tsv) == ["4:a=x\t\"y\"", "5:b=\n"])
    }

    @Test func `a missing header, a skipped title and ignored columns each get a note`() throws {
        #expect(try read(Array("a,1\n".utf8), .csv).notes.map(\.line) == [1])
        #expect(try read(Array("key,value,escaped\na,1,\n".utf8), .csv).notes.isEmpty)
        let notes = try read(Array("Key,Value,Remarks\na,1,x\n".utf8), .csv).notes
        #expect(notes == [FileFinding(line: 1, "the columns remarks are left out")])
        let other = try read(Array("Report\n,key,value\n0,a,1\n".utf8), .csv)
        #expect(other.records.map(\.pair) == ["a=1"])
        #expect(
            other.notes.map(\.description) == [
                "line 1: everything above line 2 is skipped as a title",
                "line 2: the columns number 1 are left out",
            ])
    }

    @Test(arguments: [
        ("a;1,5\nb;2,5\n", 1, "the separator could be ',' or ';'"),
        ("Report,\n,\na,1\n", 1, "has no value; remove it if it is a title"),
        ("My report\na,1\n", 1, "has no value; remove it if it is a title"),
        ("a, 1\nb, 2\n", 1, "has a space before the value"),
        ("a,1\nkey,value\n", 1, "is above the header row in line 2"),
        ("a,1\nb,2,3\n", 2, "has more than a key and a value"),
        ("key,value\na,1\ngreeting,hello, world\n", 3, "has 3 cells, but line 1 names 2 columns"),
        ("key,value,\nprice,1,50\n", 2, "has 3 cells, but line 1 names 2 columns"),
        ("key,value,remarks\na,1,\nprice,1,50,\n", 3, "has 4 cells, but line 1 names 3 columns"),
        ("key,value,Value\na,1,2\n", 1, "has two columns 'value'"),
        ("key,value\na,1\nb\n", 3, "has no value"),
        ("key,value\na,1\n,2\n", 3, "the key is empty"),
        ("key,value\n\na,\"1\nb,2\n", 3, "the quote that opens here is never closed"),
        ("key,value\na,\"1\" or 2\n", 2, "there is text after a closing quote"),
        ("key,value\na, \"1, 2\"\n", 2, "there is a space before an opening quote"),
        ("key,value,escaped\na,1,yes\nb,2,maybe\n", 3, "'maybe' under 'escaped'"),
        ("key,value,escaped\na,\\q,yes\n", 2, "has an invalid escape sequence"),
    ])
    func `an ambiguous or invalid table is rejected with its line`(text: String, line: Int, reason: String) throws {
        for piece in [1, 1_000] {
            let finding = try #require(throws: FileFinding.self) { try read(Array(text.utf8), .csv, piece: piece) }
            #expect(finding.line == line)
            #expect(finding.text.contains(reason), "\(finding)")
        }
    }

    @Test func `a row with too many cells is rejected, even if they are empty`() throws {
        let start = "key,value\na,1"
        #expect(try lines(start + String(repeating: ",", count: 16_382), .csv) == ["2:a=1"])
        #expect(throws: FileFinding(line: 2, "has more than 16384 cells")) {
            try lines(start + String(repeating: ",", count: 16_383), .csv)
        }
    }
}
