import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Foundation
import TestSupport
import Testing

/// Tests deleting clusters and forgetting nodes while a node is down.
@Suite(.serialized, .realProcesses) struct DeletionTests {
    @Test func `a member that missed its cluster's deletion is deleted when its node returns`() async throws {
        try await LocalCluster.with(3) { cluster in
            let endpoints = cluster.endpointList
            func start() async throws -> ToolResult {
                try await flotilla(
                    "cluster", "start", "kv", "--machine", "kv", "--members", "n1,n2,n3", endpoints: endpoints)
            }
            #expect(try await start().status == 0)
            for number in 0..<20 {
                #expect(try await flotilla("put", "k\(number)", "v", endpoints: endpoints).status == 0)
            }
            try await cluster.waitForAgreement(in: "kv")
            try await cluster["n3"].killed()
            let deleted = try await flotilla("--timeout", "20", "cluster", "delete", "kv", endpoints: endpoints)
            #expect(deleted.status == 0 && deleted.output == "deleted kv\n", "\(deleted.error)")
            try await isEmpty(cluster, ["n1", "n2"])
            try await cluster.restart("n3")
            try await isEmpty(cluster, ["n1", "n2", "n3"])
            let again = try await start()
            #expect(again.status == 0, "\(again.error)")
            #expect(try await flotilla("get", "k1", endpoints: endpoints).status == 1, "it is another cluster")
            let unknown = try await flotilla("cluster", "delete", "other", endpoints: endpoints)
            #expect(unknown.status == 1 && unknown.error.contains("unknown_cluster"))
        }
    }

    @Test func `a failed node can be forgotten only after its members are removed`() async throws {
        try await LocalCluster.with(3) { cluster in
            let endpoints = [cluster["n1"], cluster["n2"]].map(\.endpoint).joined(separator: ",")
            let started = try await flotilla(
                "cluster", "start", "kv", "--machine", "kv", "--members", "n1,n2,n3", endpoints: endpoints)
            #expect(started.status == 0, "\(started.error)")
            try await cluster.wait("all nodes are connected") { overviews in
                overviews.allSatisfy { $0.peers.count(where: \.isUp) == 2 }
            }
            try await cluster.waitForAgreement(in: "kv")
            let isUp = try await flotilla("node", "forget", "n3", endpoints: endpoints)
            #expect(isUp.status == 1 && isUp.error.contains("node n3 is up"), "\(isUp.status) \(isUp.error)")
            try await cluster["n3"].killed()
            let refused = try await eventually("n3 is missed") { () -> ToolResult? in
                let result = try await flotilla("node", "forget", "n3", endpoints: endpoints)
                return result.error.contains("is up") ? nil : result
            }
            #expect(refused.status == 1 && refused.error.contains("a member of kv"), "\(refused.error)")
            let removed = try await flotilla("member", "remove", "kv@n3", endpoints: endpoints)
            #expect(removed.status == 0, "\(removed.error)")
            // The follower refuses to forget the node until it has learned that the removal is committed.
            try await cluster.waitForAgreement(in: "kv", among: ["n1", "n2"])
            // `--force` is required, because the node has never confirmed that it is empty.
            let forgotten = try await flotilla("node", "forget", "n3", "--force", endpoints: endpoints)
            #expect(forgotten.status == 0 && forgotten.output == "forgotten n3\n", "\(forgotten.error)")
            #expect(try await flotilla("cluster", "list", endpoints: endpoints).status == 0, "it is missed no more")
        }
    }

    @Test func `a cluster is not deleted without a majority`() async throws {
        try await LocalCluster.with(3) { cluster in
            let client = try await cluster.client()
            let name = try ClusterName("kv")
            _ = try await client.startCluster(name, machine: "kv", nodes: cluster.names)
            // Both followers must have their members, because they later elect a leader on their own.
            try await cluster.waitForAgreement(in: "kv")
            let leader = try await leaderNode(of: client.cluster(name, of: KeyValue.self))
            let others = try cluster.names.map(\.description).filter { $0 != leader }
            for other in others { try await cluster[other].killed() }
            let result = try await flotilla(
                "--timeout", "1", "cluster", "delete", "kv", endpoints: cluster[leader].endpoint)
            #expect(result.status == 3 || result.status == 4, "\(result.output) \(result.error)")
            // Kill the old leader first, so that the other two members elect a leader that lacks the deletion entry.
            try await cluster[leader].killed()
            for other in others { try await cluster.restart(other) }
            let rest = others.map { cluster[$0].endpoint }.joined(separator: ",")
            _ = try await eventually("another leader") { () -> Bool? in
                try await flotilla("put", "a", "1", endpoints: rest).status == 0 ? true : nil
            }
            try await cluster.restart(leader)
            _ = try await eventually("the old leader follows") { () -> Bool? in
                let found = try await flotilla(
                    "get", "a", "--consistency", "local", endpoints: cluster[leader].endpoint)
                return found.output == "1\n" ? true : nil
            }
            await client.shutdown()
        }
    }

    /// Waits until the named nodes list no clusters and have no member files left in their data directories.
    private func isEmpty(_ cluster: LocalCluster, _ names: [String]) async throws {
        for name in names {
            _ = try await eventually("\(name) hosts nothing") { () -> Bool? in
                let list = try await flotilla("cluster", "list", endpoints: cluster[name].endpoint)
                // Accept status 5, with which `cluster list` reports an incomplete list while another node is down.
                return [0, 5].contains(list.status) && list.output.isEmpty ? true : nil
            }
            let number = try #require(Int(name.dropFirst()))
            let servers = cluster.dataDirectory(number).appending(path: "servers").path(percentEncoded: false)
            _ = try await eventually("\(name) has no files of servers") { () -> Bool? in
                // The `servers` directory does not exist if the node has never written a member's file.
                guard FileManager.default.fileExists(atPath: servers) else { return true }
                return try FileManager.default.contentsOfDirectory(atPath: servers).isEmpty ? true : nil
            }
        }
    }
}

extension NodeProcess {
    fileprivate var endpoint: String { "127.0.0.1:\(port)" }
}
