import FlotillaText
import FlotillaWire
import Testing

/// Tests the parsing of settings and arguments that users type.
@Suite struct TypedTextTests {
    @Test func `a list is split at a comma even if a combining mark follows the comma`() {
        #expect(TypedText.list("a,\u{301}b, c\r") == ["a", "\u{301}b", "c"])
    }

    @Test func `several addresses or stray characters are not accepted as one host`() throws {
        for text in ["a:1 b:2", "a:1;b:2", "a:1\nb:2", "http://a:1", "\"a:1", "[a:1", "n2=a:1"] {
            #expect(throws: TypedText.Mistake.self, "\(text)") { try TypedText.address(text) }
        }
        #expect(try TypedText.address(" [fe80::1%eth0]:1\r") == NodeAddress(host: "fe80::1%eth0", port: 1))
    }

    @Test func `a path with unexpanded shell syntax, quotes or surrounding whitespace is rejected`() throws {
        for text in ["~", "~/a", "~me/a", "$HOME/a", "\"/a\"", " /a", "/a\r", ""] {
            #expect(throws: TypedText.Mistake.self, "\(text)") { try TypedText.path(text) }
        }
        for text in ["./~/a", "/a b", "/a\r/", "a~"] { #expect(try TypedText.path(text) == text) }
    }

    @Test func `an option with two different values is rejected, unless it takes a list`() throws {
        func check(_ line: String) throws {
            try TypedArguments(line.split(separator: " ").map(String.init)).checkRepetitions(except: ["--peer"])
        }
        try check("--b 1 --b=1 --yes --yes --peer x --peer y -- --b 2")
        let mistake = #expect(throws: TypedText.Mistake.self) { try check("--b 1 --a 1 --a=2") }
        #expect(mistake?.description == "--a takes one value, but is given as '1' and '2'")
        #expect(throws: TypedText.Mistake.self) { try check("--a 1 --a=") }
    }

    @Test func `the values of a repeated option form one list`() {
        #expect(["a,b", "c", "c"].joinedList == "a,b,c" && [String]().joinedList == nil)
    }
}
