import Flotilla
import Foundation
import TestSupport
import Testing

/// Tests trees through the command line, the SDK and the `Discovery` example.
@Suite(.realProcesses) struct TreeTests {
    @Test func `the commands for keys work on a tree, and its history survives a restart`() async throws {
        try await LocalCluster.with(3) { fleet in
            try await fleet.must("cluster start kv --machine tree --members n1,n2,n3 --set first-revision=10")
            #expect(try await fleet.must("put /a/b 1 --if-index 0") == "ok index=11\n")
            #expect(try await fleet.command("put /a/b 2 --if-index 0").error.contains("has the index 11"))
            try await fleet.must("put /a-z 2 --ttl 900")
            try await fleet.must("put /code 3 --ttl 1")
            try await fleet.must("snapshot kv")
            try await fleet.killAndRestartAll()
            #expect(
                try await fleet.must("watch /c* --after 10 --count 2") == "13\tput\t/code\t3\n14\texpired\t/code\t\n")
            #expect(try await fleet.must("tree") == "/\n├── a\n│   └── b = 1\n└── a-z = 2  (ttl 900)\n")
            #expect(try await fleet.command("tree --limit 1").status == 5)
            let file = fleet.directory.appending(path: "keys.tsv").path(percentEncoded: false)
            for target in [file, "-"] {
                let refused = try await flotilla("export", target, "--timeout", "20", endpoints: fleet.endpointList)
                #expect(refused.status == 1 && refused.output.isEmpty)
                #expect(refused.error.contains("the key /a-z has a lifetime"), "\(refused.error)")
            }
            #expect(try await fleet.must("export - --permanent-only") == "/a/b\t1\n")
            let exported = try await flotilla(
                "export", file, "--drop-lifetimes", "--timeout", "20", endpoints: fleet.endpointList)
            try #require(exported.status == 0, "\(exported.error)")
            try await fleet.must("delete /a/b")
            #expect(try await fleet.command("get /a/b").status == 1)
            let imported = try await flotilla("import", file, "--timeout", "20", endpoints: fleet.endpointList)
            try #require(imported.status == 0, "\(imported.error)")
            #expect(try await fleet.must("list") == "/a-z\t2\n/a/b\t1\n")
            #expect(try await fleet.must("history --raise 99") == "revision=99 oldest=99\n")
            #expect(try await fleet.command("watch --after 10").error.contains("compacted"))
        }
    }

    @Test func `the runbook's procedure to enlarge a tree keeps its keys, lifetimes and history`() async throws {
        let page = try String(contentsOf: Binaries.repository.appending(path: "docs/runbook.md"), encoding: .utf8)
        let recipe = try #require(page.firstMatch(of: /(?s)## Increasing the size limit of a tree.*?```sh(.*?)```/)).1
        try await LocalCluster.with(3) { fleet in
            // Set `history-seconds` to 0. With any other value, a full tree drops its history after a few seconds.
            let limits = "--set max-bytes=300 --set history-seconds=0 --set history-bytes=5000"
            try await fleet.must("cluster start shop --machine tree \(limits)")
            for words in ["/a 1", "/leader me --ttl 900"] { try await fleet.must("put \(words) --cluster shop") }
            #expect(try await fleet.command("put /b 2 --cluster shop").error.contains("the tree is full"))
            #expect(try await fleet.command("limits --max-bytes 0 --cluster shop").status == 2)
            let setUp = #"cd "$0"; tool=$1 nodes=$2; flotilla() { "$tool" --endpoints "$nodes" --timeout 20 "$@"; }"#
            let ran = try await run(
                "/bin/sh",
                [
                    "-ec", setUp + recipe, fleet.directory.path(percentEncoded: false),
                    Binaries.path("flotilla").absoluteURL.path(percentEncoded: false),
                    fleet.endpointList,
                ])
            #expect(ran.output == "max-bytes\t4294967296\nhistory-seconds\t0\nhistory-bytes\t5000\n", "\(ran.error)")
            try await fleet.killAndRestartAll()
            #expect(try await fleet.must("put /b 2 --cluster shop") == "ok index=4\n")
            #expect(try await fleet.must("tree /leader --cluster shop") == "/leader = me  (ttl 900)\n")
            #expect(try await fleet.must("watch --after 1 --count 1 --cluster shop") == "2\tput\t/a\t1\n")
        }
    }

    @Test func `an archived tree is restored with its history and its lifetimes`() async throws {
        try await ArchiverStage.with(1) { stage in
            try await stage.cluster.must("cluster start tree --machine tree --members n1")
            for value in 1...2 { try await stage.cluster.must("put /a \(value) --ttl 900 --cluster tree") }
            _ = try stage.startArchiver()
            _ = try await eventually("a snapshot of the tree is there") { () -> Bool? in
                try await stage.list().contains { $0["cluster"] as? String == "tree" } ? true : nil
            }
            let restored = try await stage.restore(
                "--from", "tree", "--to-index", "latest", "--cluster", "back", "--members", "n1")
            try #require(restored.status == 0, "\(restored.error)")
            #expect(try await stage.cluster.must("watch --after 1 --count 1 --cluster back") == "2\tput\t/a\t1\n")
            #expect(try await stage.cluster.must("tree /a --cluster back") == "/a = 2  (ttl 900)\n")
        }
    }

    @Test func `an instance of the Discovery example sees another instance join and fail`() async throws {
        try await LocalCluster.with(3) { fleet in
            try await fleet.must("cluster start services --machine tree --members n1,n2,n3")
            try await ProgramProcess.Group.with(in: fleet.directory) { programs in
                let first = try programs.start("Discovery", [fleet.endpointList, "a", "host:1"])
                let second = try programs.start("Discovery", [fleet.endpointList, "b", "host:2"])
                _ = try await eventually("both are known") {
                    first.printed.hasSuffix("a=host:1 b=host:2\n") ? true : nil
                }
                second.signal(SIGKILL)
                _ = try await eventually("one is left") { first.printed.hasSuffix("a=host:1\n") ? true : nil }
            }
        }
    }

    @Test(.withoutCertificates("its fleet has certificates of its own"))
    func `the read permission allows watches but no writes, not even through a query`() async throws {
        try await CertificateFolder.with { certificates in
            try certificates.put("client/app read tree\nclient/ops admin *\n", "access")
            let access = ["--access-file", certificates.directory("access")]
            try await LocalCluster.with(1, flags: access, ownFlags: certificates.flags) { fleet in
                let ops = try await certificates.client("ops", to: fleet.endpoints)
                _ = try await ops.startCluster(try ClusterName("tree"), machine: "tree", nodes: fleet.names)
                let app = try await certificates.client("app", to: fleet.endpoints)
                let tree = try app.tree("tree")
                var changes = try await tree.watch("/**").makeAsyncIterator()
                try await ops.tree("tree").put("/a", "1")
                #expect(try await changes.next()?.new?.string == "1")
                let error = await #expect(throws: FlotillaError.self) { try await tree.put("/a", "2") }
                #expect(error?.code == .forbidden)
                let answer = try await tree.query(.perform(.delete(Tree.Delete(Tree.KeyRange(prefix: [])))))
                #expect(throws: FlotillaError.self) { try answer.accepted() }
                #expect(try await tree.get("/a")?.string == "1")
                await app.shutdown()
                await ops.shutdown()
            }
        }
    }
}
