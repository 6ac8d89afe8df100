import FlotillaMachine
import FlotillaMachines
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@Suite("Clusters, members and leaders", .timeLimit(.minutes(1)), .realTime, .serialized)
struct ClusterCommandTests {
    @Test("The leader is printed as cluster@node")
    func leader() async throws {
        try await withNode { endpoint, _ in
            #expect(await flotilla("leader", "--endpoints", endpoint).output == "kv@n1\n")
            #expect(await flotilla("leader", "--wait", "--endpoints", endpoint).output == "kv@n1\n")
            let json = await flotilla("leader", "--output", "json", "--endpoints", endpoint)
            #expect(json.output == #"{"leader":"kv@n1","term":1}"# + "\n")
        }
    }

    @Test("A cluster is started on the nodes that --members lists")
    func start() async throws {
        try await withNode { endpoint, node in
            let ran = await flotilla(
                "cluster", "start", "tally", "--machine", "counter", "--members", "n1,n2,n3", "--endpoints", endpoint)
            #expect(ran.exitCode == 0)
            #expect(ran.output == "started tally@n1 tally@n2 tally@n3, leader tally@n1\n")
            let asked = node.received.contains { received in
                guard case .request(.startCluster(let request)) = received else { return false }
                return request.machine == "counter" && request.nodes.map(\.description) == ["n1", "n2", "n3"]
            }
            #expect(asked)
        }
    }

    @Test("A queue is started with its settings, and invalid settings are rejected before any request")
    func settings() async throws {
        try await withNode { endpoint, node in
            func start(_ arguments: String...) async -> Ran {
                await flotilla(["cluster", "start", "jobs", "--members", "n1", "--endpoints", endpoint] + arguments)
            }
            let ran = await start("--machine", "queue", "--set", "deliveries-max=3", "--set", "messages-max=10")
            #expect(ran.exitCode == 0, "\(ran)")
            let sent = node.received.compactMap { received -> ByteBuffer? in
                if case .request(.startCluster(let request)) = received { request.machineConfiguration } else { nil }
            }
            var expected = Queue.Settings()
            (expected.deliveriesMax, expected.messagesMax) = (3, 10)
            let read = try sent.map { try Queue.Settings(wholePiece: $0) }
            #expect(read == [expected])
            for nonsense in ["deliveries-max", "deliveries-max=0", "deliveries-max=many", "speed=3", "bytes-max=-1"] {
                #expect(await start("--machine", "queue", "--set", nonsense).exitCode == 2, "\(nonsense)")
            }
            let other = await start("--set", "deliveries-max=3")
            #expect(other.exitCode == 2 && other.errors.contains("only to a queue"), "\(other)")
            #expect(node.received.count { if case .request(.startCluster) = $0 { true } else { false } } == 1)
        }
    }

    @Test("With --count, the start requests are spread over the endpoints in turn")
    func startMany() async throws {
        let other = try await TestNode.start("n2")
        other.follow(try TestCluster(on: [other]).leadsKeyValue())
        try await withNode { endpoint, node in
            let ran = await flotilla(
                "cluster", "start", "many", "--count", "100", "--members", "n1,n2", "--endpoints",
                "\(endpoint),\(other.address)")
            #expect(ran.exitCode == 0)
            #expect(ran.output == "started 100 clusters, many-1 to many-100\n")
            let asked = [node, other].map { node in
                node.received.compactMap { received in
                    if case .request(.startCluster(let request)) = received { request.name.description } else { nil }
                }
            }
            #expect(Set(asked[0]) == Set(stride(from: 1, through: 100, by: 2).map { "many-\($0)" }))
            #expect(Set(asked[1]) == Set(stride(from: 2, through: 100, by: 2).map { "many-\($0)" }))
        }
        await other.stop()
        #expect(await flotilla("cluster", "start", "many", "--count", "0", "--members", "n1").exitCode == 2)
    }

    @Test func `many clusters are started while an endpoint is down`() async throws {
        let down = try await TestNode.start("n2")
        await down.stop()
        try await withNode { endpoint, _ in
            let ran = await flotilla(
                "cluster", "start", "many", "--count", "4", "--members", "n1", "--endpoints",
                "\(down.address),\(endpoint)")
            #expect(ran.exitCode == 0 && ran.output == "started 4 clusters, many-1 to many-4\n", "\(ran)")
        }
    }

    struct Cluster: Decodable, Equatable {
        var name: String
        var machine: String
        var leader: String?
        var members: [String]
    }

    @Test("Clusters and members are listed")
    func lists() async throws {
        try await withNode { endpoint, node in
            #expect(await flotilla("cluster", "list", "--endpoints", endpoint).output == "kv\tkv\tkv@n1\tkv@n1\n")
            let clusters: [Cluster] = try await flotilla(
                "cluster", "list", "--output", "json", "--endpoints", endpoint
            ).json()
            #expect(clusters == [Cluster(name: "kv", machine: "kv", leader: "kv@n1", members: ["kv@n1"])])
            let members = await flotilla("member", "list", "--endpoints", endpoint)
            #expect(members.output == "kv@n1\tvoter\tleader\t0\t\(node.address)\n")
        }
    }

    @Test("Leadership is transferred and elections are triggered")
    func elections() async throws {
        try await withNode { endpoint, node in
            #expect(await flotilla("transfer-leadership", "n1", "--endpoints", endpoint).output == "kv@n1\n")
            #expect(await flotilla("trigger-election", "n1", "--endpoints", endpoint).exitCode == 0)
            let other = await flotilla("trigger-election", "n9", "--endpoints", endpoint)
            #expect(other.exitCode == 1)
            #expect(other.errors.contains("unknown_member"))
        }
    }

    @Test("cluster delete deletes a cluster, and exits with 3 if the outcome is unknown")
    func deletion() async throws {
        try await withNode { endpoint, node in
            let ran = await flotilla("cluster", "delete", "kv", "--endpoints", endpoint)
            #expect(ran.exitCode == 0 && ran.output == "deleted kv\n")
            let json = await flotilla("cluster", "delete", "kv", "--output", "json", "--endpoints", endpoint)
            #expect(json.output == #"{"deleted":"kv"}"# + "\n")
            let other = await flotilla("cluster", "delete", "other", "--endpoints", endpoint)
            #expect(other.exitCode == 1 && other.errors.contains("unknown_cluster"))
            #expect(await flotilla("cluster", "delete", "a/b", "--endpoints", endpoint).exitCode == 2)
        }
        try await withNode { cluster in
            let leads = cluster.leadsKeyValue()
            return { if case .request(.deleteCluster) = $0 { [] } else { leads($0) } }
        } _: { endpoint, _ in
            let ran = await flotilla("cluster", "delete", "kv", "--timeout", "2", "--endpoints", endpoint)
            #expect(ran.exitCode == 3 && ran.errors.contains("timeout"))
        }
    }

    @Test("A snapshot that times out has an unknown outcome, because the member continues to write it")
    func lateSnapshot() async throws {
        try await withNode { cluster in
            let leads = cluster.leadsKeyValue()
            return { if case .request(.takeSnapshot) = $0 { [] } else { leads($0) } }
        } _: { endpoint, _ in
            let ran = await flotilla("snapshot", "kv", "--timeout", "2", "--endpoints", endpoint)
            #expect(ran.exitCode == 3 && ran.errors.contains("the snapshot may still be written"))
        }
    }

    @Test("The snapshot command asks the leader, or the member on the node given with --node")
    func snapshots() async throws {
        try await withNode { endpoint, node in
            #expect(await flotilla("snapshot", "kv", "--endpoints", endpoint).output == "ok\n")
            #expect(await flotilla("snapshot", "kv", "--node", "n1", "--endpoints", endpoint).exitCode == 0)
            let asked = node.received.filter { if case .request(.takeSnapshot) = $0 { true } else { false } }
            #expect(asked.count == 2)
            #expect(await flotilla("snapshot", "--cluster", "kv", "--endpoints", endpoint).output == "ok\n")
            let other = await flotilla("snapshot", "kv", "--node", "n9", "--endpoints", endpoint)
            #expect(other.exitCode == 1 && other.errors.contains("unknown_member"))
        }
    }

    @Test("Members are added and removed")
    func changes() async throws {
        try await withNode { endpoint, node in
            func asked() -> [ClientRequest] {
                node.received.compactMap { message in
                    if case .request(let request) = message, case .changeMembers = request { request } else { nil }
                }
            }
            for arguments in [
                ["add", "kv@n1"], ["add", "kv@n4", "--non-voter"], ["add", "kv@n4", "--voter", "--no-wait"],
                ["remove", "kv@n2"],
            ] {
                let result = await flotilla(["member"] + arguments + ["--endpoints", endpoint])
                #expect(result.output == "ok\n", "\(result)")
            }
            let seen = asked().compactMap { request -> (MemberChange, Bool)? in
                if case .changeMembers(_, let change, let waits, _) = request { (change, waits) } else { nil }
            }
            let node4 = try NodeName("n4")
            #expect(
                seen.map(\.0) == [
                    .add(on: try NodeName("n1"), .promotable(target: .zero)), .add(on: node4, .nonVoter),
                    .add(on: node4, .voter), .remove(try ServerID("kv@n2")),
                ])
            #expect(seen.map(\.1) == [true, true, false, true])
            for arguments in [["add", "n4"], ["add", "kv@n4", "--voter", "--non-voter"], ["remove", "kv@"]] {
                #expect(await flotilla(["member"] + arguments + ["--endpoints", endpoint]).exitCode == 2)
            }
        }
    }

    @Test("With --stop or --delete, a member is stopped or deleted after its removal")
    func leaving() async throws {
        try await withNode { endpoint, node in
            for end in ["--stop", "--delete"] {
                let result = await flotilla("member", "remove", "kv@n1", end, "--endpoints", endpoint)
                #expect(result.exitCode == 0 && result.output == "ok\n", "\(result)")
            }
            let removal = MemberChange.remove(try ServerID("kv@n1"))
            let asked = node.received.compactMap { message -> String? in
                switch message {
                case .request(.changeMembers(_, let change, _, _)): change == removal ? "removed" : "\(change)"
                case .request(.fleet(.controlServer(_, _, let action, _))): "\(action)"
                default: nil
                }
            }
            #expect(asked == ["removed", "stop", "removed", "delete"])
        }
    }

    struct Overview: Decodable {
        var node: String
        var values: [String: UInt64]
    }

    @Test("The overview command prints a node's metrics")
    func overview() async throws {
        try await withNode { endpoint, _ in
            let text = await flotilla("overview", "--endpoints", endpoint)
            #expect(text.output.contains("  wal_syncs_total 4\n"))
            let json: Overview = try await flotilla(
                "overview", "--node", "n1", "--output", "json", "--endpoints", endpoint
            ).json()
            #expect(json.node == "n1")
            #expect(json.values == ["wal_syncs_total": 4])
            #expect(await flotilla("overview", "--node", "n7", "--endpoints", endpoint).exitCode == 4)
        }
    }

    @Test("The counter commands add positive and negative numbers and read the value")
    func counter() async throws {
        try await withNode(machine: "counter", cluster: "tally", { $0.leadsCounter() }) { endpoint, _ in
            let options = ["--cluster", "tally", "--endpoints", endpoint]
            #expect(await flotilla(["counter", "add", "5"] + options).output == "5\n")
            #expect(await flotilla(["counter", "add", "-7"] + options).output == "-2\n")
            #expect(await flotilla(["counter", "get"] + options).output == "-2\n")
            let json = await flotilla(["counter", "get", "--output", "json"] + options)
            #expect(json.output == #"{"value":-2}"# + "\n")
        }
    }
}
