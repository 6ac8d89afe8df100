import FlotillaWire
import Foundation
import TestSupport
import Testing

/// Tests that commands work through any node of a fleet, whether or not that node hosts the cluster concerned.
@Suite(.serialized, .realProcesses) struct FleetTests {
    /// Starts clusters on one, two and three of three nodes.
    private func withClusters(_ body: (LocalCluster) async throws -> Void) async throws {
        try await LocalCluster.with(3) { cluster in
            for (name, members) in [("one", "n3"), ("two", "n1,n2"), ("three", "n1,n2,n3")] {
                let started = try await flotilla(
                    "cluster", "start", name, "--members", members, "--timeout", "15", endpoints: cluster.endpointList)
                #expect(started.status == 0, "\(name): \(started.error)")
            }
            try await body(cluster)
        }
    }

    @Test func `commands for any cluster work through any node`() async throws {
        try await withClusters { cluster in
            let single = cluster.nodes.map { "127.0.0.1:\($0.port)" }
            for (round, endpoints) in (single + [cluster.endpointList]).enumerated() {
                func run(_ arguments: String...) async throws -> ToolResult {
                    try await flotilla(arguments + ["--timeout", "15"], endpoints: endpoints)
                }
                let started = try await run("cluster", "start", "new-\(round)", "--members", "n\(round % 3 + 1)")
                #expect(started.status == 0, "\(endpoints): \(started.error)")
                for name in ["one", "two", "three", "new-\(round)"] {
                    let put = try await run("put", "key", "\(round)", "--cluster", name)
                    #expect(put.status == 0, "\(name) at \(endpoints): \(put.error)")
                    #expect(try await run("get", "key", "--cluster", name).output == "\(round)\n")
                    #expect(try await run("leader", "--cluster", name).output.hasPrefix("\(name)@"))
                    #expect(try await run("member", "list", "--cluster", name).status == 0)
                }
                let list = try await run("cluster", "list")
                #expect(list.status == 0 && list.output.split(separator: "\n").count == 4 + round, "\(list.error)")
                for node in try cluster.names {
                    #expect(try await run("overview", "--node", node.description).output.hasPrefix("node \(node) "))
                }
                let nothing = try await run("get", "key", "--cluster", "nothing")
                #expect(nothing.status == 1 && nothing.error.contains("unknown_cluster"), "\(nothing.error)")
            }
        }
    }

    @Test func `commands name a node that is killed or suspended`() async throws {
        try await withClusters { cluster in
            for name in ["n1", "n2"] {
                func run(_ arguments: String...) async throws -> ToolResult {
                    try await flotilla(arguments + ["--timeout", "8"], endpoints: cluster.endpointList)
                }
                // The cluster keeps its majority only if the other two members work.
                try await cluster.waitForAgreement(in: "three")
                if name == "n1" { try await cluster["n1"].killed() } else { try await cluster["n2"].stopped() }
                let list = try await run("cluster", "list")
                #expect(list.status == 5 && list.error.contains("node \(name) (127.0.0.1"), "\(list.error)")
                #expect(list.output.contains("one\tkv\tone@n3\tone@n3\n"), "\(list.output)")
                // With a single localhost endpoint, as in a health check, another node's failure must cause only a
                // warning.
                let check = try await flotilla(
                    "cluster", "list", "--timeout", "4", endpoints: "127.0.0.1:\(cluster["n3"].port)")
                #expect(check.status == 0 && check.error.contains("node \(name) (127.0.0.1"), "\(check.error)")
                _ = try await eventually("it is seen") { () -> Bool? in
                    try await run("member", "list", "--cluster", "three").output.contains(
                        "three@\(name)\tvoter\tdown\t")
                        ? true : nil
                }
                #expect(try await run("put", "a", name, "--cluster", "three").status == 0)
                #expect(try await run("get", "a", "--cluster", "three").output == "\(name)\n")
                let gone = try await run("get", "a", "--cluster", "two")
                #expect(gone.status == 4 && gone.error.contains("no_leader"), "\(gone.error)")
                let start = try await run("cluster", "start", "four-\(name)", "--members", "\(name),n3")
                #expect(start.status == 1 && start.error.contains("cluster_not_formed"), "\(start.error)")
                #expect(start.error.contains("four-\(name)@\(name): no response"), "\(start.error)")
                let nothing = try await run("cluster", "delete", "nothing")
                #expect(nothing.status == 1 && nothing.error.contains("unknown_cluster"), "\(nothing.error)")
                if name == "n1" { try await cluster.restart("n1") } else { cluster["n2"].signal(SIGCONT) }
            }
        }
    }

    @Test func `an example program that can't run prints its error instead of crashing`() async throws {
        try await LocalCluster.with(1) { cluster in
            let address = "127.0.0.1:\(cluster["n1"].port)"
            let directory = cluster.directory.appending(path: "taken").path(percentEncoded: false)
            let nodes = [
                "BankNode": ["--at", address, "--among", address, "--data", "\(directory)-bank"],
                "SeatsNode": ["n2", address, "\(directory)-seats"],
            ]
            for (program, arguments) in nodes {
                let ran = try await run(program, arguments)
                #expect(ran.status == 1 && ran.error.contains("\(cluster["n1"].port)"), "\(program): \(ran.error)")
                #expect(!ran.error.contains("Program crashed") && !ran.error.contains("Fatal error"))
            }
            for arguments in [["127.0.0.1:1", "work"], [address, "add", "file"]] {
                let ran = try await run("Jobs", arguments)
                #expect(ran.status == 1 && ran.error.hasPrefix("jobs: ") && ran.error.split(separator: "\n").count == 1)
            }
        }
    }
}
