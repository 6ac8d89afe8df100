import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

@Suite("put, get, delete and list", .timeLimit(.minutes(1)), .realTime)
struct KeyValueCommandTests {
    @Test("get prints the stored value unchanged, followed by a newline")
    func putAndGet() async throws {
        try await withNode { endpoint, _ in
            let put = await flotilla("put", "colour", "deep blue", "--endpoints", endpoint)
            #expect(put.exitCode == 0)
            #expect(put.output == "ok index=1\n")
            #expect(put.errors.isEmpty)
            for consistency in ["consistent", "leader", "local"] {
                let get = await flotilla("get", "colour", "--consistency", consistency, "--endpoints", endpoint)
                #expect(get.exitCode == 0)
                #expect(get.output == "deep blue\n")
            }
        }
    }

    @Test("A value may come from a file or from standard input, byte for byte")
    func putFromFile() async throws {
        try await withNode { endpoint, _ in
            let file = try TemporaryFile([0xFF, 0, 0x0A])
            #expect(await flotilla("put", "a", "--file", file.path, "--endpoints", endpoint).exitCode == 0)
            let piped = await flotilla(
                ["put", "b", "--file", "-", "--endpoints", endpoint], input: Array("two\nlines\n".utf8))
            #expect(piped.output == "ok index=2\n")
            #expect(await flotilla("get", "b", "--endpoints", endpoint).output == "two\nlines\n\n")
            let json = await flotilla("get", "a", "--output", "json", "--endpoints", endpoint)
            #expect(json.output == #"{"index":1,"key":"a","value_base64":"/wAK"}"# + "\n")
            let dash = await flotilla(["put", "c", "-", "--endpoints", endpoint], input: Array("piped".utf8))
            #expect(dash.exitCode == 0 && dash.errors.isEmpty)
            #expect(await flotilla("get", "c", "--endpoints", endpoint).output == "piped\n")
            let missing = await flotilla("put", "a", "--file", "/there/is/none", "--endpoints", endpoint)
            #expect(missing.exitCode == 2)
            #expect(missing.errors.contains("can't read /there/is/none: No such file or directory"))
        }
    }

    @Test("list escapes control characters only on a terminal or with --escape")
    func escapes() async throws {
        try await withNode { endpoint, _ in
            _ = await flotilla("put", "a\tb", "1\n\u{1B}[2J\\é", "--endpoints", endpoint)
            let list = ["list", "--endpoints", endpoint]
            #expect(await flotilla(list).output == "a\tb\t1\n\u{1B}[2J\\é\n")
            let escaped = #"a\tb"# + "\t" + #"1\n\x1B[2J\\é"# + "\n"
            #expect(await flotilla(list + ["--escape"]).output == escaped)
            #expect(await flotilla(list, isTerminal: true).output == escaped)
        }
    }

    @Test("Endpoints can come from the environment, and global options may precede the subcommand")
    func environment() async throws {
        try await withNode { endpoint, _ in
            let environment = ["FLOTILLA_ENDPOINTS": endpoint]
            let put = await flotilla("--output", "json", "--timeout=3", "put", "a", "1", environment: environment)
            #expect(put.output == #"{"index":1,"leader":"kv@n1","term":1}"# + "\n")
            let get = await flotilla("--output=json", "get", "a", environment: environment)
            #expect(get.output == #"{"index":1,"key":"a","value":"1"}"# + "\n")
        }
    }

    @Test("A missing key exits with 1 and prints nothing on standard output")
    func notFound() async throws {
        try await withNode { endpoint, _ in
            for command in ["get", "delete"] {
                let ran = await flotilla(command, "nothing", "--endpoints", endpoint)
                #expect(ran.exitCode == 1)
                #expect(ran.output.isEmpty)
                #expect(ran.errors.contains("not found: nothing"))
            }
        }
    }

    @Test("A conditional put that fails exits with 1 and reports the key's current index")
    func conditional() async throws {
        try await withNode { endpoint, _ in
            let first = await flotilla("put", "a", "1", "--if-index", "0", "--endpoints", endpoint)
            #expect(first.exitCode == 0)
            let absent = await flotilla("put", "a", "2", "--if-index", "0", "--endpoints", endpoint)
            #expect(absent.exitCode == 1)
            #expect(absent.errors.contains("its last put has the index 1"))
            let right = await flotilla("put", "a", "3", "--if-index", "1", "--endpoints", endpoint)
            #expect(right.exitCode == 0)
            let deleted = await flotilla("delete", "a", "--endpoints", endpoint)
            #expect(deleted.exitCode == 0)
        }
    }

    struct Item: Decodable, Equatable {
        var index: UInt64
        var key: String
        var value: String
    }

    @Test("list fetches all pages, and prints them as text or JSON")
    func list() async throws {
        try await withNode { endpoint, node in
            let lines = (0..<2_345).map { "key\(10_000 + $0)\tvalue \($0)" }
            let file = try TemporaryFile(lines.joined(separator: "\n") + "\nother\tx\n")
            #expect(await flotilla("import", file.path, "--endpoints", endpoint).exitCode == 0)
            let text = await flotilla("list", "--prefix", "key", "--endpoints", endpoint)
            #expect(text.output.split(separator: "\n").map(String.init) == lines)
            let json = await flotilla("list", "--prefix", "key", "--output", "json", "--endpoints", endpoint)
            let items: [Item] = try json.json()
            #expect(items.count == 2_345)
            #expect(items.last?.value == "value 2344")
            let queries = node.received.filter { if case .queries = $0 { true } else { false } }
            #expect(queries.count == 6)
            let first = await flotilla("list", "--prefix", "key", "--limit", "1100", "--endpoints", endpoint)
            #expect(first.output.split(separator: "\n").map(String.init) == Array(lines.prefix(1_100)))
        }
    }

    @Test("list prints no text, or an empty JSON array, if there are no keys")
    func emptyList() async throws {
        try await withNode { endpoint, _ in
            #expect(await flotilla("list", "--endpoints", endpoint).output == "")
            let items: [Item] = try await flotilla("list", "--output", "json", "--endpoints", endpoint).json()
            #expect(items.isEmpty)
        }
    }

    @Test("A cluster with a different state machine is rejected, and the error names that state machine")
    func wrongMachine() async throws {
        try await withNode(machine: "counter", { $0.leadsCounter() }) { endpoint, node in
            let ran = await flotilla("put", "a", "b", "--endpoints", endpoint)
            #expect(ran.exitCode == 1)
            #expect(ran.errors.contains("runs the state machine 'counter'"))
            #expect(node.commands.isEmpty)
        }
    }

    @Test("Control characters in keys and values are escaped on a terminal and in error messages")
    func controlCharacters() async throws {
        try await withNode { endpoint, _ in
            _ = await flotilla("put", "a", "1\n\u{1B}[2J\u{9B}", "--endpoints", endpoint)
            let get = ["get", "a", "--endpoints", endpoint]
            #expect(await flotilla(get, isTerminal: true).output == "1\n\\x1B[2J\\xC2\\x9B\n")
            #expect(await flotilla(get).output == "1\n\u{1B}[2J\u{9B}\n")
            #expect(await flotilla(get + ["--output", "json"]).output.contains(#"\u009B"#))
            #expect(
                await flotilla("get", "b\n\u{1B}", "--endpoints", endpoint).errors == "flotilla: not found: b\\n\\x1B\n"
            )
        }
    }
}
