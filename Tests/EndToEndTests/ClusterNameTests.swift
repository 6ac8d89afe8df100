import Flotilla
import Foundation
import TestSupport
import Testing

/// Tests that cluster names are unique across the fleet, and how duplicate names are handled.
@Suite(.serialized, .realProcesses) struct ClusterNameTests {
    /// A Python script that prints the page at a URL, which it fetches without a proxy.
    private static let fetch = """
        import sys, urllib.request as web
        sys.stdout.buffer.write(web.build_opener(web.ProxyHandler({})).open(sys.argv[1], timeout=20).read())
        """

    /// Starts an exporter, and returns its first metrics page.
    private func scrape(_ fleet: LocalCluster) async throws -> String {
        try await ProgramProcess.Group.with(in: fleet.directory) { programs in
            let exporter = try programs.start(
                "flotilla-exporter", ["--endpoints", fleet.endpointList, "--listen", "127.0.0.1:0", "--details", "*"])
            let page = try await eventually("it is ready") {
                exporter.printed.firstMatch(of: /ready exporter (\S+)\n/)?.1
            }
            return try await run("/usr/bin/env", ["python3", "-c", Self.fetch, "\(page)metrics"]).output
        }
    }

    /// Starts a second cluster named `c` while the node of the first cluster is down. Retries until the catalogue has
    /// released the name, because the catalogue may still be electing a leader or may not exist yet.
    private func startDuplicate(on members: String, in fleet: LocalCluster) async throws -> ToolResult {
        try await eventually(within: 60, "the catalogue does not hold the name") { () -> ToolResult? in
            _ = try await fleet.command("cluster forget c --force")
            let start = try await fleet.command("cluster start c --members \(members)")
            return start.error.contains("exists, but is unreachable") ? nil : start
        }
    }

    @Test func `a name can't be started twice, even on a disjoint set of nodes`() async throws {
        try await LocalCluster.with(6) { fleet in
            for start in ["cluster start a", "cluster start b --size 1"] {
                try await fleet.must(start)
                let again = try await fleet.command(start)
                #expect(again.status == 1 && again.error.contains("cluster_exists"), "\(again.error)")
            }
            let free = Set(fleet.nodes.map(\.name)).subtracting(try await fleet.memberNodes(of: "a")).sorted()
            for members in [free.joined(separator: ","), free[0]] {
                let named = try await fleet.command("cluster start a --members \(members)")
                #expect(named.status == 1 && named.error.contains("cluster_exists"), "\(named.error)")
            }
            #expect(try await fleet.must("cluster list").split(separator: "\n").count == 2)
        }
    }

    @Test func `a duplicate name from an outage is reported, and commands never hit the wrong cluster`() async throws {
        try await LocalCluster.with(2) { fleet in
            try await fleet.must("cluster start c --members n2")
            try await fleet.must("put precious yes --cluster c")
            try await fleet["n2"].killed()
            let second = try await startDuplicate(on: "n1", in: fleet)
            #expect(second.status == 0 && second.error.contains("could not check these nodes"), "\(second.error)")
            let id = try #require(
                try await fleet.command("cluster list --output json").output.firstMatch(of: /[0-9a-f]{32}/)
            ).0
            try await fleet.restart("n2")
            for node in fleet.nodes { try await node.prints("two clusters have one name") }
            #expect(try await fleet.command("cluster list").error.contains("2 clusters are named c"))
            let page = try await scrape(fleet)
            #expect(page.contains("\nflotilla_clusters 2\n") && page.contains("c@n1\",cluster_id=\"\(id)\"} "))
            for line in ["member remove c@n2 --delete", "cluster delete c"] {
                #expect(try await fleet.command(line, at: "n1").error.contains("ambiguous_name"))
            }
            #expect(try await fleet.command("member remove c@n2 --delete --id \(id)").status == 1)
            for action in ["stop", "delete"] {
                #expect(try await fleet.command("server \(action) c@n2 --id \(id)").error.contains("and not of \(id)"))
            }
            #expect(try await fleet.must("get precious --cluster c", at: "n2") == "yes\n")
            try await fleet.must("--id \(id) cluster delete c")
            #expect(try await fleet.must("get precious --cluster c") == "yes\n")
        }
    }

    @Test func `a node can be drained and decommissioned although its cluster's name is not unique`() async throws {
        try await LocalCluster.with(4) { fleet in
            try await fleet.must("cluster start c --members n4")
            try await fleet["n4"].killed()
            #expect(try await startDuplicate(on: "n1,n2", in: fleet).status == 0)
            try await fleet.restart("n4")
            for name in ["n1", "n2"] { try await fleet[name].prints("two clusters have one name") }
            for line in ["node drain n1", "node undrain n1", "node drain n2"] { try await fleet.must(line) }
            #expect(try await fleet.must("node decommission n2 --to n3").hasPrefix("moved c from n2 to n3"))
        }
    }

    @Test func `a cluster whose nodes are down is reported as unavailable, not as unknown`() async throws {
        try await LocalCluster.with(3) { fleet in
            try await fleet.must("cluster start c --members n2,n3")
            for name in ["n2", "n3"] { try await fleet[name].killed() }
            #expect(try await fleet.command("cluster delete c", at: "n1").status == 4)
            let read = try await flotilla(
                ["get", "key", "--cluster", "c", "--timeout", "1"], endpoints: "127.0.0.1:\(fleet["n1"].port)")
            #expect(read.status == 4 && read.error.contains("node n3"), "\(read.error)")
        }
    }

    @Test func `clusters are created while one node of three is suspended`() async throws {
        try await LocalCluster.with(3) { fleet in
            let client = try await fleet.client()
            _ = try await client.create("old", machine: "counter", of: Counter.self)
            _ = try await client.nodes()
            try await fleet["n1"].stopped()
            for name in ["old", "a", "b", "c", "d"] {
                #expect(try await client.create(name, machine: "counter", of: Counter.self).add() == 1)
            }
            fleet["n1"].signal(SIGCONT)
            #expect(try await fleet.memberNodes(of: "a") == ["n1", "n2", "n3"])
            await client.shutdown()
        }
    }

    @Test func `a cluster whose members are stopped is listed and keeps its name`() async throws {
        try await LocalCluster.with(2) { fleet in
            try await fleet.must("cluster start c --members n2")
            try await fleet.must("server stop c@n2")
            #expect(try await fleet.must("cluster list") == "c\tkv\t-\tc@n2\tstopped\n")
            #expect(try await fleet.command("cluster start c --members n1").error.contains("cluster_exists"))
            #expect(try await fleet.command("cluster delete c").error.contains("c@n2 is stopped"))
            #expect(try await fleet.must("node status n2").contains("1 missing"))
        }
    }
}
