import ArgumentParser
import FlotillaCommandLine
import FlotillaControl
import FlotillaTestNode
import TestSupport
import Testing

/// Tests the handling of options and environment variables that a command does not use.
@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct UnusedInputTests {
    @Test func `unused options and variables get a note, and the command still runs`() async throws {
        try await withNode { endpoint, _ in
            let put = await flotilla(
                "put", "a", "1", "--timeout", "30", "--timeout", "30",
                environment: ["FLOTILLA_ENDPOINTS": endpoint, "FLOTILLA_CLUSTER": "b", "FLOTILLA_LOCK_TOKEN": "1"])
            #expect(put.exitCode == 0 && put.output == "ok index=1\n")
            #expect(put.errors == "note: FLOTILLA_CLUSTER is set, but flotilla does not read it\n")
            let overview = await flotilla("--cluster", "b", "overview", "--endpoints", endpoint)
            #expect(overview.exitCode == 0)
            #expect(overview.errors == "note: --cluster b has no effect on 'overview' commands\n")
        }
    }

    @Test func `an option that takes a list may be repeated without a note`() async {
        struct Collecting: ControlCommand {
            @Option var someNames: [String]
            func execute(_ context: ControlContext) {}
        }
        let errors = Gathered()
        let context = ControlContext(output: errors.sink(), errors: errors.sink(), environment: [:])
        let status = await CommandRunner.run(Collecting.self, ["--some-names=a", "--some-names=b"], in: context)
        #expect(status == 0 && errors.text.isEmpty)
    }

    @Test func `the lists of a repeated option are joined`() async throws {
        try await withNode { endpoint, _ in
            let unused = "127.0.0.1:\(try FreePorts.find(1)[0])"
            let put = await flotilla("put", "a", "1", "--endpoints", endpoint, "--endpoints", unused)
            #expect(put.exitCode == 0, "\(put.errors)")
        }
    }

    @Test(arguments: [
        ("--cluster a delete k --cluster b", "--cluster takes one value"),
        ("put k v --if-index 1 --if-index 2", "--if-index takes one value"),
        ("list --prefix a --prefix b", "--prefix takes one value"),
        ("snapshot a --cluster b", "name different clusters"),
        ("store reset --cluster orders", "--cluster names orders, but the store is"),
        ("cluster start q --machine queue --set bytes-max=1000 --set bytes-max=2000", "one setting two values"),
        ("cluster start q --machine queue --set deliveries-max=4294967296", "at most 4294967295"),
    ])
    func `conflicting options are rejected before any request is sent`(line: String, reason: String) async throws {
        try await withNode { endpoint, node in
            let ran = await flotilla(line.split(separator: " ").map(String.init) + ["--endpoints", endpoint])
            #expect(ran.exitCode == 2 && ran.errors.contains(reason), "\(ran.errors)")
            #expect(node.received.isEmpty)
        }
    }
}
