import FlotillaText
import Testing

@Suite struct TextDecoderTests {
    /// Decodes `bytes` at once and byte by byte, which must give the same result.
    private func decode(_ bytes: [UInt8], as name: String? = nil) throws -> String {
        let encoding = try name.map { try #require(TextEncoding($0)) }
        let results = [[bytes], bytes.map { [$0] } + [[]]].map { pieces in
            var (decoder, text) = (TextDecoder(encoding, advice: "name it"), [UInt8]())
            do throws(FileFinding) {
                for (position, piece) in pieces.enumerated() {
                    try decoder.decode(piece, isLast: position == pieces.count - 1, into: &text)
                }
            } catch { return "\(error)" }
            return String(decoding: text, as: UTF8.self)
        }
        #expect(results[0] == results[1])
        return results[0]
    }

    @Test(
        arguments: [
            [0xD0, 0xB1], [0xEF, 0xBB, 0xBF, 0xD0, 0xB1], [0xFF, 0xFE, 0x31, 4], [0xFE, 0xFF, 4, 0x31],
            [0xFF, 0xFE, 0, 0, 0x31, 4, 0, 0], [0, 0, 0xFE, 0xFF, 0, 0, 4, 0x31],
        ] as [[UInt8]])
    func `text is UTF-8, or what its byte order mark names`(bytes: [UInt8]) throws {
        #expect(try decode(bytes) == "б")
    }

    @Test func `the named encoding is used unless the text has a byte order mark`() throws {
        #expect(try decode([0xB3], as: "windows-1250") == "ł")
        #expect(try decode([0xB3], as: "Windows-1252") == "³")
        #expect(try decode([0x93, 0x8C], as: "shift_jis") == "東")
        #expect(try decode([0x31, 4], as: "utf-16le") == "б")
        #expect(try decode([0xFF, 0xFE, 0x31, 4], as: "windows-1252") == "б")
    }

    @Test func `a last letter that the encoding holds back is not lost`() throws {
        #expect(try decode([0x61], as: "windows-1258") == "a")
    }

    @Test func `text that grows beyond one output buffer is complete`() throws {
        #expect(try decode(Array(repeating: 0x80, count: 30_000), as: "windows-1252").count == 30_000)
    }

    @Test(
        arguments: [
            ([0x61, 10, 0xCC, 0xEE], "line 2: is not UTF-8 text; name it"),
            ([0x61, 13, 10, 13, 0xC3], "line 3: is not UTF-8 text; name it"),
            ([0x61, 0, 10, 0], "line 1: is not UTF-8 text; name it"),
            ([0xED, 0xA0, 0x80], "line 1: is not UTF-8 text; name it"),
            ([0xF5, 0x80, 0x80, 0x80], "line 1: is not UTF-8 text; name it"),
            ([0xFF, 0xFE, 10, 0, 0x41], "line 2: is not UTF-16LE text; name it"),
            ([0xFF, 0xFE, 0x41, 0xD8, 0x41, 0], "line 1: is not UTF-16LE text; name it"),
            ([0x1F, 0x8B, 8, 0], "the file is compressed; unpack it first"),
            ([0x50, 0x4B, 3, 4], "the file is a workbook or an archive; save it as CSV"),
        ] as [([UInt8], String)])
    func `other bytes are rejected with their line, and never guessed`(bytes: [UInt8], error: String) throws {
        #expect(try decode(bytes) == error)
    }

    @Test(arguments: ["", "klingon", "utf-8//IGNORE"])
    func `a name that is unknown or would drop input is no encoding`(name: String) {
        #expect(TextEncoding(name) == nil)
    }
}
