import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

@Suite("Deleting a cluster", .timeLimit(.minutes(1)), .realTime, .serialized)
struct DeletionTests {
    private static func requests(_ node: TestNode) -> Int {
        node.received.count { if case .request(.deleteCluster) = $0 { true } else { false } }
    }

    @Test("The deletion request goes to the leader, and follows redirects within one deadline")
    func redirect() async throws {
        let leader = Counted(0)
        try await Bench.with(nodes: 2) { cluster in
            cluster.nodes.enumerated().map { position, node in
                { received in
                    switch received {
                    case .request(.locate):
                        return [.respond(cluster.located(at: node, leader: cluster.nodes[leader.value]))]
                    case .request(.deleteCluster(let uid, let timeout)):
                        guard position == 1, uid == cluster.uid(node), timeout > 0 else {
                            leader.change { $0 = 1 }
                            return [.respond(.error(FlotillaError(.notLeader, "ask the other")))]
                        }
                        return [.respond(.done)]
                    default: return []
                    }
                }
            }
        } _: { bench in
            try await bench.client.deleteCluster(bench.cluster.name)
            #expect(Self.requests(bench.nodes[0]) == 1 && Self.requests(bench.nodes[1]) == 1)
        }
    }

    /// `unknownCluster` alone does not prove the deletion, because the cluster's members may only be stopped.
    @Test(
        "After a lost response, deletion succeeds only if a node has recorded the deletion", arguments: [true, false])
    func goneAfterwards(isEndStored: Bool) async throws {
        let isAsked = Counted(false)
        try await Bench.with { cluster in
            [
                { received in
                    switch received {
                    case .request(.locate(let name, _, _)):
                        return isAsked.value
                            ? [.respond(.error(FlotillaError(.unknownCluster, "no \(name)")))]
                            : [.respond(cluster.located(at: cluster.nodes[0], leader: cluster.nodes[0]))]
                    case .request(.deleteCluster):
                        isAsked.change { $0 = true }
                        return [.close]
                    case .request(.fleet(.inspectCluster(_, cluster.id))):
                        return [.respond(.fleet(.servers(ServerPage(servers: [], isDeleted: isEndStored))))]
                    default: return []
                    }
                }
            ]
        } _: { bench in
            let found = await code { try await bench.client.deleteCluster(bench.cluster.name, timeout: .seconds(2)) }
            #expect(found == (isEndStored ? nil : .timeout))
            #expect(Self.requests(bench.nodes[0]) == 1)
        }
    }

    @Test("A new cluster with the same name is not deleted by a retry")
    func another() async throws {
        let isAsked = Counted(false)
        try await Bench.with { cluster in
            [
                { received in
                    var other = cluster
                    if isAsked.value { other.id = ClusterID(high: 9, low: 9) }
                    switch received {
                    case .request(.locate):
                        return [.respond(other.located(at: cluster.nodes[0], leader: cluster.nodes[0], term: 1))]
                    case .request(.deleteCluster):
                        isAsked.change { $0 = true }
                        return [.close]
                    default: return []
                    }
                }
            ]
        } _: { bench in
            // The outcome is unknown, because a new cluster with the same name does not prove that the first cluster
            // was deleted.
            let error = await #expect(throws: FlotillaError.self) {
                try await bench.client.deleteCluster(bench.cluster.name, timeout: .seconds(2))
            }
            #expect(error?.code == .timeout && error?.leavesOutcomeOpen == true)
            #expect(Self.requests(bench.nodes[0]) == 1)
        }
    }

    /// Returns the script of a node that hosts a member of only this cluster, and knows no leader.
    private static func leaderless(_ cluster: TestCluster) -> TestNode.Script {
        { received in
            guard case .request(.locate(let name, _, _)) = received else { return [] }
            return name == cluster.name
                ? [.respond(cluster.located(at: cluster.nodes[0], leader: nil))]
                : [.respond(.error(FlotillaError(.unknownCluster, "no such cluster")))]
        }
    }

    @Test("Deleting a nonexistent cluster fails with unknownCluster")
    func unknown() async throws {
        try await Bench.with {
            [Self.leaderless($0)]
        } _: { bench in
            let other = try ClusterName("other")
            #expect(await code { try await bench.client.deleteCluster(other) } == .unknownCluster)
        }
    }

    @Test("Deleting a cluster without a leader fails with noLeader")
    func noLeader() async throws {
        try await Bench.with {
            [Self.leaderless($0)]
        } _: { bench in
            let found = await code {
                try await bench.client.deleteCluster(bench.cluster.name, timeout: .milliseconds(150))
            }
            #expect(found == .noLeader)
        }
    }

    @Test("Deletion fails with timeout if the client shuts down after sending the request")
    func shutDown() async throws {
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [{ if case .request(.deleteCluster) = $0 { [] } else { leads($0) } }]
        } _: { bench in
            let deletion = Task { try await bench.client.deleteCluster(bench.cluster.name, timeout: .seconds(20)) }
            await bench.nodes[0].wait { received in
                received.contains { if case .request(.deleteCluster) = $0 { true } else { false } }
            }
            await bench.client.shutdown()
            #expect(await code { try await deletion.value } == .timeout, "as when nobody answers in time")
        }
    }

    @Test("Deletion fails with timeout if the leader does not confirm it in time", arguments: [true, false])
    func timeout(_ answers: Bool) async throws {
        try await Bench.with { cluster in
            [
                { received in
                    switch received {
                    case .request(.locate):
                        return [.respond(cluster.located(at: cluster.nodes[0], leader: cluster.nodes[0]))]
                    case .request(.deleteCluster) where answers:
                        return [.respond(.error(FlotillaError(.timeout, "not committed yet")))]
                    default: return []
                    }
                }
            ]
        } _: { bench in
            let code = await code {
                // The timeout is long enough to find the leader, so that it expires during the deletion itself.
                try await bench.client.deleteCluster(bench.cluster.name, timeout: .seconds(2))
            }
            #expect(code == .timeout)
        }
    }
}
