import FlotillaWire
import Foundation
import TestSupport
import Testing

/// Tests the `flotilla server` and `flotilla store` commands with real nodes.
@Suite(.serialized, .realProcesses) struct ServerTests {
    @Test func `a member is stopped, started, deleted and replaced from the command line`() async throws {
        try await LocalCluster.with(3) { cluster in
            func run(_ arguments: String...) async throws -> ToolResult {
                try await flotilla(arguments + ["--timeout", "15"], endpoints: cluster.endpointList)
            }
            #expect(try await run("cluster", "start", "kv", "--members", "n1,n2,n3").status == 0)
            #expect(try await run("put", "a", "1").status == 0)
            try await cluster.waitForAgreement(in: "kv")
            let leader = try await run("leader", "--wait").output.trimmingCharacters(in: .newlines)
            let stopped = try await run("server", "stop", leader)
            #expect(stopped.status == 0 && stopped.output == "stopped \(leader)\n", "\(stopped.error)")
            let put = try await run("put", "a", "2")
            #expect(put.status == 0, "the others go on: \(put.error)")
            #expect(try await run("overview", "--node", String(leader.suffix(2))).output.contains("stopped"))
            #expect(try await run("server", "start", leader).status == 0)
            let again = try await run("server", "start", leader)
            #expect(again.status == 1 && again.error.contains("already_started"))
            let local = try await run("server", "restart", leader, "--output", "json")
            #expect(local.output == "{\"restarted\":\"\(leader)\"}\n")
            #expect(try await run("server", "delete", "kv@n3").status == 0)
            // Until the new member runs, the leader may still list the deleted member as a voter.
            try await cluster.waitForAgreement(in: "kv")
            _ = try await eventually("it is replaced") { () -> Bool? in
                let list = try await run("member", "list").output.split(separator: "\n")
                return list.count == 3 && list.allSatisfy { $0.contains("\tvoter\t") } ? true : nil
            }
            #expect(try await run("get", "a").output == "2\n")
            #expect(try await run("member", "remove", "kv@n3", "--stop").status == 0)
            #expect(try await run("overview", "--node", "n3").output.contains("stopped"))
            let removed = try await run("member", "remove", "kv@n3", "--delete")
            #expect(removed.status == 0, "it is no member, and is deleted all the same: \(removed.error)")
            #expect(try await run("member", "list").output.split(separator: "\n").count == 2)
            let unknown = try await run("server", "stop", "kv@n3")
            #expect(unknown.status == 1 && unknown.error.contains("unknown_server"))
            #expect(try await run("server", "stop", "kv@n9").status == 4)
            #expect(try await run("server", "stop", "kv").status == 2)
        }
    }

    @Test func `server shrink --yes lets the last surviving member accept writes again`() async throws {
        try await LocalCluster.with(3) { cluster in
            func run(_ arguments: String...) async throws -> ToolResult {
                try await flotilla(arguments + ["--timeout", "15"], endpoints: "127.0.0.1:\(cluster["n1"].port)")
            }
            #expect(try await run("cluster", "start", "kv", "--members", "n1,n2,n3").status == 0)
            #expect(try await run("put", "a", "1").status == 0)
            _ = try await eventually("it is there") { () -> Bool? in
                try await run("get", "a", "--consistency", "local").output == "1\n" ? true : nil
            }
            for name in ["n2", "n3"] { try await cluster[name].killed() }
            let asked = try await run("server", "shrink", "kv@n1")
            #expect(asked.status == 0 && asked.output.contains("Nothing was done"), "\(asked.error)")
            #expect(asked.output.hasPrefix("Acknowledged writes may be lost"), "\(asked.output)")
            #expect(try await run("put", "a", "2", "--timeout", "2").status != 0)
            #expect(try await run("server", "shrink", "kv@n1", "--yes").status == 0)
            #expect(try await run("put", "a", "3").status == 0)
            #expect(try await run("get", "a").output == "3\n")
        }
    }

    @Test func `a store is started on one node and joined from another node`() async throws {
        try await LocalCluster.with(2) { cluster in
            func store(_ node: String, _ arguments: String...) async throws -> ToolResult {
                try await flotilla(
                    ["store"] + arguments + ["--timeout", "20"], endpoints: "127.0.0.1:\(cluster[node].port)")
            }
            for node in ["n1", "n2"] {
                let started = try await store(node, "start", "app")
                #expect(started.status == 0 && started.output == "started app\n", "\(started.error)")
            }
            #expect(try await store("n1", "start", "app").status == 0, "it runs already")
            #expect(try await store("n1", "list").output == "app\n")
            #expect(try await store("n1", "wait", "app").output == "app@n1\n")
            let put = try await flotilla(
                "put", "a", "1", "--cluster", "app", endpoints: "127.0.0.1:\(cluster["n1"].port)")
            #expect(put.status == 0)
            let joined = try await store("n2", "join", "127.0.0.1:\(cluster["n1"].port)", "app")
            #expect(joined.status == 0 && joined.output == "joined app\n", "\(joined.error)")
            #expect(try await store("n2", "members", "app").output == "app@n1\napp@n2\n")
            #expect(try await store("n2", "nodes", "app", "--local", "--output", "json").output == "[\"n1\",\"n2\"]\n")
            let got = try await flotilla(
                "get", "a", "--cluster", "app", endpoints: "127.0.0.1:\(cluster["n2"].port)")
            #expect(got.output == "1\n")
            #expect(try await store("n2", "reset", "app").status == 0)
            #expect(try await store("n1", "nodes", "app").output == "n1\n")
            #expect(try await store("n1", "stop", "app").status == 0)
            #expect(try await store("n1", "list").output == "")
            let nobody = try await store("n1", "members", "app", "--local")
            #expect(nobody.status == 1 && nobody.error.contains("unknown_cluster"))
            let nowhere = try await store("n2", "join", "127.0.0.1:1", "app", "--timeout", "2")
            #expect(nowhere.status != 0)
        }
    }
}
