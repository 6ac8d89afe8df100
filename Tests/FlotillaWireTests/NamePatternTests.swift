import FlotillaWire
import Testing

@Suite struct NamePatternTests {
    @Test(arguments: [
        ("*", "anything", true), ("a", "a", true), ("a", "ab", false), ("a*", "ab", true), ("*b", "ab", true),
        ("a*c", "abbc", true), ("a*c", "abbd", false), ("*a*b*", "xaxbx", true), ("", "a", false), ("**", "", true),
        ("orders-*-eu", "orders-7-eu", true), ("orders-*-eu", "orders-7-us", false), ("a*b*c", "abcbc", true),
    ])
    func `an asterisk matches any sequence of characters`(pattern: String, name: String, matches: Bool) {
        #expect(NamePattern(pattern).matches(name) == matches)
    }

    @Test func `a pattern with many wildcards does not take exponential time`() {
        let nasty = NamePattern(String(repeating: "*a", count: 60) + "b")
        #expect(!nasty.matches(String(repeating: "a", count: 255)))
    }

    @Test func `a pattern matches equal names regardless of Unicode normalisation`() throws {
        let (one, two) = (try ClusterName("caf\u{e9}"), try ClusterName("cafe\u{301}"))
        #expect(one == two)
        for name in [one, two] { #expect(NamePattern(one.description).matches(name.description)) }
    }

    @Test func `matchesAll is true only for patterns that consist of asterisks`() {
        #expect(NamePattern("*").matchesAll && NamePattern("**").matchesAll)
        for pattern in ["", "a", "a*", "*a"] { #expect(!NamePattern(pattern).matchesAll, "\(pattern)") }
    }
}
