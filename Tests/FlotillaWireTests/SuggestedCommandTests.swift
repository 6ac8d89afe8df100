import FlotillaWire
import Testing

@Suite struct SuggestedCommandTests {
    @Test(arguments: [
        ("kv-1.a", "kv-1.a@n1"), ("$(reboot)", "'$(reboot)@n1'"), ("a b;*", "'a b;*@n1'"), ("~é", "'~é@n1'"),
        ("it's", #"'it'\''s@n1'"#), ("'\u{301}", "''\\''\u{301}@n1'"), (#"a\"#, #"'a'\\'@n1'"#),
    ])
    func `a word with a value stays one literal word in a shell`(name: String, word: String) {
        #expect("\(command: "flotilla member remove \(name)@n1 --delete")" == "flotilla member remove \(word) --delete")
    }

    @Test func `a value that begins with a dash does not become an option`() {
        let name = "--all"
        #expect("\(command: "flotilla cluster delete \(name) --id ID")" == "flotilla cluster delete --id ID -- --all")
        #expect("\(command: "flotilla get a --cluster \(name)")" == "flotilla get a --cluster=--all")
    }
}
