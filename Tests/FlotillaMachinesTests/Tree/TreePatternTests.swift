import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaMachines

struct TreePatternTests {
    @Test(arguments: ["*", "**", "a/b", "%2F", "100%", "grün"]) func `interpolated text is escaped`(name: String) throws
    {
        let path: TreePath = "/users/\(name)"
        let pattern: TreePattern = "/users/\(name)/**"
        try path.check()
        #expect(path.parts == ["users", name] && ("/all/\(path)/x" as TreePath).parts == ["all", "users", name, "x"])
        #expect(pattern.matches(path) && pattern.matches("\(path)/mail") && !pattern.matches("/users/a/b"))
    }

    @Test func `empty path components and misplaced wildcards are rejected`() {
        let none = ""
        for path in ["/\(none)", "/a/\(none)/b", "a", "", "/a/*"] as [TreePath] {
            #expect(throws: Tree.Refusal.self) { try path.check() }
        }
        for pattern in ["/\(none)/**", "/a**", "**"] as [TreePattern] {
            #expect(throws: Tree.Refusal.self) { try pattern.check() }
        }
        #expect(!("/*\(none)*" as TreePattern).matches("/a/b"))
        #expect(!("/*F" as TreePattern).matches("/\("a/")"))
    }

    @Test func `a read with a pattern returns the same keys as the equivalent regular expression`() throws {
        var random = SeededGenerator(seed: 3)
        func draw(_ parts: [String]) -> [String] {
            (0..<Int.random(in: 1...4, using: &random)).compactMap { _ in parts.randomElement(using: &random) }
        }
        let runner = TreeRunner()
        for _ in 0..<200 { try runner.put("/" + draw(["a", "a-", "ab", "b", "a0"]).joined(separator: "/")) }
        let all = try runner.keys()
        for _ in 0..<200 {
            let parts = draw(["a", "b", "ab", "*", "**", "a*", "*b"])
            let pattern = TreePattern(encoded: "/" + parts.joined(separator: "/"))
            let regex = try Regex(
                parts.map { $0 == "**" ? "(?:/[^/]+)*" : "/" + $0.replacing("*", with: "[^/]*") }.joined())
            let found = try pattern.ranges.flatMap { range in
                var read = Tree.Read(range)
                read.pattern = pattern.fillsRanges ? nil : pattern
                return try runner.keys(read)
            }
            #expect(found == all.filter { $0.wholeMatch(of: regex) != nil }, "\(pattern)")
        }
    }

    @Test func `a read with a pattern skips subtrees that cannot match`() throws {
        let runner = TreeRunner()
        for number in 0..<12_000 { try runner.put("/wood/\(number)") }
        try runner.put("/wood/oak")
        var read = Tree.Read(.all)
        read.pattern = "/*/oak"
        #expect(try runner.pages(read).map(\.count) == [1])
    }
}
