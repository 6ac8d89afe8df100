import FlotillaText
import Testing

@Suite struct VisibleTextTests {
    @Test func `control characters and invalid UTF-8 are escaped, and other text is unchanged`() {
        #expect(VisibleText.line("a\r\n\u{301}\u{1B}[2J\u{9B}\t\\é") == "a\\r\\n\u{301}\\x1B[2J\\xC2\\x9B\\t\\é")
        #expect(VisibleText.lines([0x61, 0x0A, 0x09, 0x0D, 0xFF, 0xC2]) == Array("a\n\t\\r\\xFF\\xC2".utf8))
        #expect(VisibleText.json(Array("\"\u{7F}\u{9B}£\"".utf8)) == Array(#""\u007F\u009B£""#.utf8))
    }
}
