import FlotillaTestNode
import FlotillaWire
import Synchronization
import TestSupport
import Testing

@Suite("Importing", .timeLimit(.minutes(1)), .realTime)
struct ImportTests {
    struct Report: Decodable {
        var acknowledged: Int
        var repeated: Int
        var seconds: Double
        var records_per_second: Double
    }

    @Test("Every line is stored and counted, and a repeated key keeps the later value")
    func stores() async throws {
        try await withNode { endpoint, _ in
            let file = try TemporaryFile((0..<5_000).map { "k\($0 % 4_000)\tv\($0)" }.joined(separator: "\n"))
            let ran = await flotilla("import", file.path, "--output", "json", "--endpoints", endpoint)
            #expect(ran.exitCode == 0)
            let report: Report = try ran.json()
            #expect(report.acknowledged == 5_000)
            #expect(report.repeated == 0)
            #expect(report.seconds > 0)
            #expect(await flotilla("get", "k999", "--endpoints", endpoint).output == "v4999\n")
        }
    }

    @Test("Puts with an unknown outcome are retried and counted")
    func repeats() async throws {
        let drops = Mutex(1)
        try await withNode { cluster in
            let leads = cluster.leadsKeyValue()
            return { received in
                let drop =
                    !received.commands.isEmpty
                    && drops.withLock {
                        $0 -= 1; return $0 >= 0
                    }
                return drop ? [] : leads(received)
            }
        } _: { endpoint, _ in
            let file = try TemporaryFile((0..<300).map { "k\($0)\tv\($0)\n" }.joined())
            let ran = await flotilla("import", file.path, "--timeout", "2", "--endpoints", endpoint)
            #expect(ran.exitCode == 0)
            #expect(ran.output.hasPrefix("300 acknowledged, "))
            #expect(!ran.output.contains(" 0 with unknown outcome"))
            let list = await flotilla("list", "--endpoints", endpoint)
            #expect(list.output.split(separator: "\n").count == 300)
        }
    }

    @Test("A file with an invalid line stores nothing, and the error names the line")
    func checksFirst() async throws {
        try await withNode { endpoint, node in
            for (text, ending, reason) in [
                ("a\t1\nb\t2\nbroken\nc\t3\n", ".tsv", "line 3: no TAB between key and value"),
                ("key,value\na,1\nb\n", ".csv", "line 3: has no value"),
                ("{\"key\":\"a\",\"value\":\"1\"}\n{\"key\":\"b\"}\n", ".jsonl", "line 2: the object has no 'value'"),
            ] {
                let file = try TemporaryFile(text, ending: ending)
                let ran = await flotilla("import", file.path, "--endpoints", endpoint)
                #expect(ran.exitCode == 2)
                #expect(ran.errors == "flotilla: \(file.path): \(reason). Nothing was stored\n")
                #expect(ran.output.isEmpty)
            }
            #expect(node.commands.isEmpty)
        }
    }

    @Test("A dry run needs no node, and reports how the file is interpreted")
    func dryRun() async throws {
        let file = try TemporaryFile("a;1\nb;2\n", ending: ".CSV")
        let ran = await flotilla("import", file.path, "--dry-run")
        #expect(ran.exitCode == 0)
        #expect(ran.output == "2 records can be stored\n")
        #expect(ran.errors.hasPrefix("note: \(file.path): line 1: is stored as a record"))
        let json = await flotilla("import", file.path, "--dry-run", "--output", "json")
        #expect(json.output == "{\"records\":2}\n")
    }

    /// Returns 17,000 lines of TSV, which is only a little more than the 16 MiB that an import buffers in memory,
    /// because parsing is slow in a debug build. The table parser does the least work for each byte of a quoted value.
    private func longLines() -> [UInt8] {
        let value = "\"" + String(repeating: "x", count: 1_000) + "\""
        return Array((0..<17_000).map { "k\($0)\t\(value)\n" }.joined().utf8)
    }

    @Test("Standard input may be larger than the in-memory buffer")
    func longInput() async throws {
        let ran = await flotilla(["import", "-", "--dry-run"], input: longLines())
        #expect(ran.output == "17000 records can be stored\n", "\(ran.errors)")
    }

    @Test("An invalid line beyond the in-memory buffer is found before anything is stored")
    func longInvalidInput() async throws {
        let bad = await flotilla(["import", "-", "--format", "tsv"], input: longLines() + Array("bad\n".utf8))
        #expect(bad.exitCode == 2)
        #expect(bad.errors == "flotilla: standard input: line 17001: has no value. Nothing was stored\n")
    }

    @Test("A value that a node rejects is reported with its line number")
    func refusedByNode() async throws {
        try await withNode { cluster in
            let leads = cluster.leadsKeyValue()
            return { received in
                guard case .commands(_, let items) = received else { return leads(received) }
                return [cluster.rejections(items, .tooLarge, from: cluster.nodes[0])]
            }
        } _: { endpoint, _ in
            let ran = await flotilla(["import", "-", "--endpoints", endpoint], input: Array("\na\t1\n".utf8))
            #expect(ran.exitCode == 1)
            #expect(ran.errors.contains("standard input: line 2: too_large"), "\(ran.errors)")
        }
    }

    @Test("An import shows a progress line only on a terminal")
    func progress() async throws {
        try await withNode { endpoint, _ in
            let file = try TemporaryFile("a\t1\nb\t2\n")
            let seen = await flotilla(["import", file.path, "--endpoints", endpoint], isTerminal: true)
            #expect(seen.errors.contains("of 2 records"))
            let unseen = await flotilla("import", file.path, "--endpoints", endpoint)
            #expect(unseen.errors.isEmpty)
        }
    }
}
