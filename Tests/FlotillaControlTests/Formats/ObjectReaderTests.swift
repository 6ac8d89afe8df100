import Testing

@testable import FlotillaControl
@testable import FlotillaText

/// Tests reading JSON Lines and similar formats, such as a JSON array of objects.
@Suite struct ObjectReaderTests {
    @Test(arguments: [
        "{\"key\":\"a\",\"value\":\"1\"}\n{\"key\":\"b}\",\"value\":\"\\\"é\\u00e9\\n\"}\n",
        "\u{FEFF}{\"value\":\"1\",\"key\":\"a\"}\r\n   \r\n{\"key\":\"b}\",\"value\":\"\\\"é\\u00e9\\n\",\"index\":7}",
        "{\"key\":\"a\",\"value\":\"1\"}\r{\"key\":\"b}\",\"value\":\"\\\"é\\u00e9\\n\"}\r",
        "[\n  {\n    \"key\": \"a\",\n    \"value\": \"1\"\n  },\n  {\"key\":\"b}\",\"value\":\"\\\"é\\u00e9\\n\"}\n]\n",
        "{\"key_base64\":\"YQ==\",\"value_base64\":\"MQ==\"}\n{\"key\":\"b}\",\"value\":\"\\\"é\\u00e9\\n\"}\n",
    ])
    func `all variants of JSON input yield the same records`(text: String) throws {
        for piece in [1, 3, 1_000] {
            #expect(
                try read(Array(text.utf8), .jsonl, piece: piece).records.map(\.pair) == ["a=1", "b}=\"éé\n"])
        }
    }

    @Test(arguments: [
        ("{\"key\":\"a\",\"value\":\"1\"}\n\n{\"key\":\"b\",\"value\":2}\n", 3, "'value' is not a string"),
        ("{\"key\":\"a\",\"value\":null}\n", 1, "the object has no 'value'"),
        ("{\"a\":\"1\",\"b\":\"2\"}\n", 1, "the object has no 'key'"),
        ("{\"key\":\"a\",\"value\":\"1\",}x\n", 1, "is not a JSON object"),
        ("{\"key\":\"a\",\"value_base64\":\"%\"}\n", 1, "'value_base64' is not valid Base64"),
        ("{\"key\":\"a\",\"value\":\"1}\n{\"key\":\"b\",\"value\":\"2\"}\n", 1, "a string has no closing quote"),
        (
            "\n{\"key\":\"a\",\"value\":\"1\"\n{\"key\":\"b\",\"value\":\"2\"}\n", 2,
            "the object that begins here is never closed"
        ),
        ("\n[{\"key\":\"a\",\"value\":\"1\"},\n", 2, "the array that begins here is never closed"),
        ("// exported\n{\"key\":\"a\",\"value\":\"1\"}\n", 1, "is not a JSON object"),
        (#"{"key":"a","value":"1","k\u0065y":"b"}"#, 1, "the object has 'key' twice"),
        (#"{"key":"a","value":"1","value_base64":"Mg=="}"#, 1, "has both 'value' and 'value_base64'"),
        ("{\"key\":\"\",\"value\":\"1\"}\n", 1, "the key is empty"),
    ])
    func `invalid JSON is reported with its line number and reason`(text: String, line: Int, reason: String) throws {
        let finding = try #require(throws: FileFinding.self) { try read(Array(text.utf8), .jsonl) }
        #expect(finding.line == line)
        #expect(finding.text.contains(reason), "\(finding)")
    }

    @Test func `each ignored field gets one note, and the number of notes is limited`() throws {
        let object = #"{"key":"a:\"","ttl":{"key":1},"value":"1"}"# + "\n"
        for format in [nil, FileFormat.tsv, .jsonl] {
            let file = try read(Array((object + object).utf8), format)
            #expect(file.records.count == 2)
            #expect(
                file.notes.filter { $0.text.contains("field") } == [FileFinding(line: 1, "the field 'ttl' is left out")]
            )
        }
        let many = (0..<100).map { #"{"key":"a","value":"1","f\#($0)":0}"# }.joined()
        #expect(try read(Array(many.utf8), .jsonl).notes.count == FileNotes.countMax + 1)
    }
}
