import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

@Suite("Exit codes", .timeLimit(.minutes(1)), .realTime, .serialized)
struct ExitCodeTests {
    @Test(
        "Invalid usage exits with 2 and prints the reason on standard error",
        arguments: [
            [], ["cluster"], ["nonsense"], ["put", "a"], ["get", "a", "--consistency", "sometimes"],
            ["get", "a", "--timeout", "0"], ["get", "a", "--timeout", "soon"], ["get", "a", "--endpoints", "here"],
            ["get", "a", "--cluster", "a/b"], ["put", "a", "b", "--if-index", "-1"], ["counter", "add", "many"],
            ["cluster", "start", "kv", "--members", "n1,n1"], ["cluster", "start", "kv", "--size", "0"],
            ["bench", "--in-flight", "0"], ["bench", "--mix", "all"], ["bench", "--in-flight", "9000"],
            ["import", "/there/is/no/such/file"], ["import", "/"], ["import", "a.tsv", "--format", "xls"],
            ["export", "a.json"], ["put", "a", "b", "--file", "c"], ["get", "a", "--output", "xml"],
            ["lock", "a"], ["lock", "a", "true"], ["lock", "a", "--"], ["lock", "--", "true"],
            ["lock", "a", "--wait", "-1", "--", "true"], ["lock", "a", "--lease", "0.5", "--", "true"],
            ["lock", "a", "--name", "", "--", "true"],
        ])
    func usage(_ arguments: [String]) async {
        let ran = await flotilla(arguments)
        #expect(ran.exitCode == 2)
        #expect(ran.output.isEmpty)
        #expect(!ran.errors.isEmpty)
    }

    @Test(
        "Help goes to standard output and exits with 0",
        arguments: [["--help"], ["bench", "--help"], ["help", "put"]])
    func help(_ arguments: [String]) async {
        let ran = await flotilla(arguments)
        #expect(ran.exitCode == 0)
        #expect(ran.output.contains("USAGE"))
        #expect(ran.errors.isEmpty)
    }

    @Test("--version prints the current release")
    func version() async {
        let ran = await flotilla("--version")
        #expect(ran.exitCode == 0)
        #expect(ran.output == "\(Release.current).\(Release.currentPatch)\n")
    }

    @Test(
        "An unknown subcommand is reported, with a suggestion if a similar subcommand exists",
        arguments: [
            (["--endpoints", "127.0.0.1:1", "gett", "a"], "Unknown command 'gett'. Did you mean 'get'?"),
            (["node", "decomission", "n1"], "Unknown command 'decomission'. Did you mean 'decommission'?"),
            (["nonsense"], "Unknown command 'nonsense'.\n  See 'flotilla --help'"),
        ])
    func unknownCommand(_ arguments: [String], _ message: String) async {
        let ran = await flotilla(arguments)
        #expect(ran.exitCode == 2 && ran.errors.contains(message), "\(ran)")
    }

    @Test("An unknown outcome exits with 3")
    func unknown() async throws {
        try await withNode { cluster in
            let leads = cluster.leadsKeyValue()
            return { $0.commands.isEmpty ? leads($0) : [] }
        } _: { endpoint, node in
            let ran = await flotilla("put", "a", "b", "--timeout", "2", "--endpoints", endpoint)
            #expect(ran.exitCode == 3)
            #expect(ran.errors.contains("outcome_unknown"))
            #expect(node.commands.count == 1)
        }
    }

    @Test("A cluster without a leader causes exit code 4")
    func noLeader() async throws {
        try await withNode { cluster in
            { received in
                guard case .request(.locate) = received else { return [] }
                return [.respond(cluster.located(at: cluster.nodes[0], leader: nil))]
            }
        } _: { endpoint, node in
            await withTaskGroup(of: Ran.self) { group in
                for command in [
                    ["put", "a", "b"], ["leader"], ["leader", "--wait"], ["member", "list"],
                    ["cluster", "delete", "kv"],
                ] { group.addTask { await flotilla(command + ["--timeout", "3", "--endpoints", endpoint]) } }
                for await ran in group {
                    #expect(ran.exitCode == 4)
                    #expect(ran.errors.contains("no_leader"))
                }
            }
        }
    }

    @Test("An unreachable node causes exit code 4")
    func noConnection() async throws {
        let node = try await TestNode.start("n1")
        await node.stop()
        let ran = await flotilla("get", "a", "--timeout", "0.2", "--endpoints", node.address.description)
        #expect(ran.exitCode == 4)
        #expect(ran.errors.contains("unreachable"))
    }

    @Test("A cluster that does not exist causes exit code 1")
    func unknownCluster() async throws {
        try await withNode { endpoint, _ in
            for command in [["get", "a"], ["leader"], ["leader", "--wait"], ["counter", "get"], ["member", "list"]] {
                let ran = await flotilla(command + ["--cluster", "other", "--endpoints", endpoint])
                #expect(ran.exitCode == 1)
                #expect(ran.errors.contains("unknown_cluster"))
            }
        }
    }
}
