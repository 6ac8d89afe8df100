import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Foundation
import TestSupport
import Testing

/// Tests decommissioning and forgetting nodes. No cluster may lose a member in the process, and the commands' reports
/// must be accurate.
@Suite(.serialized, .realProcesses) struct RetirementTests {
    @Test func `two nodes are decommissioned concurrently and receive no new members`() async throws {
        try await LocalCluster.with(6) { fleet in
            try await fleet.must("cluster start c --members n1,n2,n3 --count 4")
            let endpoints = fleet.endpointList
            async let second = flotilla(
                "node", "decommission", "n2", "--to", "n4,n5", "--timeout", "20", endpoints: endpoints)
            async let third = flotilla(
                "node", "decommission", "n3", "--to", "n4,n5", "--timeout", "20", endpoints: endpoints)
            for result in try await [second, third] {
                #expect(result.output.contains("has no members"), "\(result.error)")
            }
            for number in 1...4 { #expect(try await fleet.memberNodes(of: "c-\(number)") == ["n1", "n4", "n5"]) }
            try await fleet.must("node decommission n4")
            try await fleet.must("cluster start new")
            try await fleet.must("rebalance")
            for name in ["c-1", "c-4", "new"] { #expect(try await fleet.memberNodes(of: name) == ["n1", "n5", "n6"]) }
            #expect(try await fleet.command("member add new@n2").error.contains("node n2 is empty"))
            try await fleet.must("node decommission n2 --cancel")
            try await fleet.must("member add new@n2")
            try await fleet["n3"].killed()
            _ = try await eventually("n3 is forgotten") {
                try await fleet.command("node forget n3").status == 0 ? true : nil
            }
        }
    }

    @Test func `decommission keeps a grown cluster's size and completes a move in progress`() async throws {
        try await LocalCluster.with(3) { fleet in
            try await fleet.must("cluster start c --members n1")
            try await fleet.must("member add c@n2")
            #expect(try await fleet.must("node decommission n1").hasPrefix("moved c from n1 to n3\nn1 has no members"))
            #expect(try await fleet.memberNodes(of: "c") == ["n2", "n3"])
            // Simulate a decommission that was interrupted after its first step, by starting the move directly.
            try await fleet.must("node decommission n1 --cancel")
            let client = try await fleet.client()
            let cluster = client.cluster(try ClusterName("c"), of: KeyValue.self)
            let old = try #require(try await cluster.members().configuration.members.first { "\($0.id.node)" == "n3" })
            try await cluster.moveMember(old.uid, to: try NodeName("n1"))
            await client.shutdown()
            #expect(try await fleet.must("node decommission n3 --to n1").contains("n3 has no members"))
            #expect(try await fleet.memberNodes(of: "c") == ["n1", "n2"])
        }
    }

    @Test func `a node with a cluster's only member is not declared empty, and forget needs --force`() async throws {
        try await LocalCluster.with(4) { fleet in
            try await fleet.must("cluster start c --members n1,n2,n3")
            try await fleet.must("cluster start solo --members n3")
            try await fleet.must("server stop solo@n3")
            let stopped = try await fleet.command("node decommission n3")
            #expect(stopped.status == 3 && stopped.error.contains("solo@n3 is stopped"), "\(stopped.error)")
            #expect(stopped.output == "moved c from n3 to n4\n")
            try await fleet["n3"].killed()
            let down = try await fleet.command("node decommission n3")
            #expect(down.status == 5 && down.output.isEmpty, "\(down.error)")
            _ = try await eventually("the refusal to forget n3") {
                try await fleet.command("node forget n3").error.contains("has not shown that it is empty") ? true : nil
            }
            try await fleet.must("node forget n3 --force")
        }
    }

    @Test func `forgotten nodes that return with their old members serve no requests`() async throws {
        try await LocalCluster.with(3) { fleet in
            try await fleet.must("cluster start kv --members n1,n2,n3")
            try await fleet.waitForAgreement(in: "kv")
            try await fleet.must("transfer-leadership \(try await fleet.must("leader").contains("n1") ? "n2" : "n1")")
            try await fleet.must("put colour red")
            #expect(
                try await fleet.command("server shrink kv@n1 --yes").error.contains("is the leader of the cluster"))
            for name in ["n2", "n3"] { try await fleet[name].killed() }
            try await fleet.must("server shrink kv@n1 --yes")
            try await fleet.must("put colour green")
            for name in ["n2", "n3"] { try await fleet.must("node forget \(name) --force") }
            for name in ["n2", "n3"] { try fleet.begin(name) }
            for name in ["n2", "n3"] { try await fleet[name].prints("the fleet has forgotten this node") }
            let stale = try await flotilla(
                "get", "colour", "--timeout", "1", endpoints: "127.0.0.1:\(fleet["n2"].port)")
            #expect(stale.status == 4 && stale.error.contains("removed from the fleet"), "\(stale.error)")
            #expect(try await fleet.must("get colour") == "green\n")
        }
    }

    @Test func `rebalance knows the zone of a node that is down`() async throws {
        let zones = ["n1": "a", "n2": "b", "n3": "c", "n4": "c"]
        try await LocalCluster.with(4, ownFlags: { ["--zone", zones[$0] ?? ""] }) { fleet in
            try await fleet.must("cluster start c --members n1,n2,n3 --count 4")
            try await fleet["n3"].killed()
            #expect(try await !fleet.must("rebalance --dry-run").contains("would move"))
        }
    }

    @Test func `leaders avoid drained nodes, and use a last-resort node only if necessary`() async throws {
        try await LocalCluster.with(3, ownFlags: { $0 == "n3" ? ["--lead", "last-resort"] : [] }) { fleet in
            func leaders() async throws -> Set<String> {
                Set(
                    try await fleet.must("cluster list").split(separator: "\n").map {
                        String($0.split(separator: "\t")[2].suffix(2))
                    })
            }
            try await fleet.must("cluster start c --members n1,n2,n3 --count 6")
            _ = try await eventually("n3 leads nothing") {
                try await leaders().isSubset(of: ["n1", "n2"]) ? true : nil
            }
            // A drain falls back to n3 if the member on n2 is not able to lead yet.
            for number in 1...6 { try await fleet.waitForAgreement(in: "c-\(number)") }
            try await fleet.must("node drain n1")
            #expect(try await leaders() == ["n2"])
            try await fleet.must("node drain n2")
            #expect(try await leaders() == ["n3"])
            try await fleet.must("node undrain n1")
            _ = try await eventually("n1 leads all") { try await leaders() == ["n1"] ? true : nil }
        }
    }
}
