import FlotillaClient
import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@Suite("Finding the leader", .timeLimit(.minutes(1)), .realTime, .serialized)
struct LeaderTests {
    /// Returns the script of a follower that redirects to `leader()`. While that is `nil`, the follower holds `locate`
    /// requests that wait for a leader.
    static func follows(
        _ cluster: TestCluster, on node: TestNode, leader: @escaping @Sendable () -> TestNode?
    )
        -> TestNode.Script
    {
        { received in
            switch received {
            case .request(.locate(_, let waits, _)):
                let leader = leader()
                if waits, leader == nil { return [.hold(cluster.located(at: node, leader: cluster.nodes.last))] }
                return [.respond(cluster.located(at: node, leader: leader))]
            case .commands(_, let items):
                return [cluster.rejections(items, .notLeader, from: node, leader: leader())]
            default: return []
            }
        }
    }

    @Test("A client whose only endpoint is a follower sends its command to the leader")
    func redirected() async throws {
        try await Bench.with(nodes: 3, endpoints: 1) { cluster in
            let leader = cluster.nodes[2]
            return [
                Self.follows(cluster, on: cluster.nodes[0]) { leader },
                Self.follows(cluster, on: cluster.nodes[1]) { leader }, cluster.leads(Adder(), on: leader),
            ]
        } _: { bench in
            let result = try await bench.adder.process(4)
            #expect(result.leader?.description == "kv@n3")
            #expect(bench.nodes[0].commands.isEmpty)
            #expect(bench.nodes[1].commands.isEmpty)
        }
    }

    @Test("A former leader's hint redirects the client to the new leader")
    func hinted() async throws {
        let deposed = Counted(false)
        try await Bench.with(nodes: 2) { cluster in
            let leads = cluster.leads(Adder(), on: cluster.nodes[0])
            let follows = Self.follows(cluster, on: cluster.nodes[0]) { cluster.nodes[1] }
            let second = cluster.leads(Adder(), on: cluster.nodes[1])
            return [
                { deposed.value ? follows($0) : leads($0) },
                { received in
                    // The second node reports the first node as the leader until the first node has redirected the
                    // client.
                    if case .request = received, cluster.nodes[0].commands.count < 2 {
                        return [.respond(cluster.located(at: cluster.nodes[1], leader: cluster.nodes[0]))]
                    }
                    return second(received)
                },
            ]
        } _: { bench in
            let first = try await bench.adder.process(1)
            #expect(first.leader?.description == "kv@n1")
            deposed.change { $0 = true }
            let second = try await bench.adder.process(2)
            #expect(second.leader?.description == "kv@n2")
            #expect(bench.nodes[0].commands.count == 2)
            #expect(bench.nodes[1].commands.count == 1)
            // Requests other than commands also follow the leader hint.
            let members = try await bench.adder.members(timeout: .seconds(20))
            #expect(members.leader.description == "kv@n2")
        }
    }

    @Test(
        "A node that reports an impossible term does not keep the client from the leader", arguments: [false, true])
    func falseTerm(isReadLocally: Bool) async throws {
        let isTold = Counted(false)
        try await Bench.with(nodes: 2) { cluster in
            let (honest, wrong) = (cluster.nodes[0], cluster.nodes[1])
            let leads = cluster.leads(Adder(), on: honest)
            let follows = Self.follows(cluster, on: wrong) { honest }
            let reads = cluster.leads(Adder(), on: wrong)
            return [
                { received in
                    // The real leader reports no leader until the other node has sent its false term.
                    if case .request(.locate) = received, !isTold.value {
                        return [.respond(.error(FlotillaError(.noLeader, "nobody leads yet")))]
                    }
                    return leads(received)
                },
                { received in
                    switch received {
                    case .request(.locate) where !isTold.value:
                        isTold.change { $0 = true }
                        return [.respond(cluster.located(at: wrong, leader: wrong, term: Term(Limits.position)))]
                    case .request(.openSession): return [.respond(.error(FlotillaError(.notLeader, "it follows")))]
                    case .queries(_, .local, _): return reads(received)
                    default: return follows(received)
                    }
                },
            ]
        } _: { bench in
            // Run local queries concurrently. Their results must not count as signs of a working leader, because any
            // member can return them.
            let reader = Task {
                while isReadLocally, !Task.isCancelled {
                    _ = try? await bench.adder.query(Nothing(), consistency: .local)
                }
            }
            defer { reader.cancel() }
            let result = try await bench.adder.process(1, timeout: .seconds(20))
            #expect(result.leader?.description == "kv@n1")
        }
    }

    @Test("A command waits until a leader is elected")
    func parked() async throws {
        try await Bench.with(nodes: 2) { cluster in
            [Self.follows(cluster, on: cluster.nodes[0]) { nil }, cluster.leads(Adder(), on: cluster.nodes[1])]
                .enumerated().map { position, script in
                    { received in
                        if position == 1, case .request(.locate) = received {
                            return [.hold(cluster.located(at: cluster.nodes[1], leader: cluster.nodes[1]))]
                        }
                        return script(received)
                    }
                }
        } _: { bench in
            let waiting = Task { try await bench.adder.process(6) }
            await bench.nodes[0].wait { received in
                received.contains { if case .request(.locate(_, true, _)) = $0 { true } else { false } }
            }
            #expect(bench.nodes[1].commands.isEmpty)
            bench.nodes[0].release()
            let result = try await waiting.value
            #expect(result.reply == 6)
            #expect(bench.nodes[0].commands.isEmpty)
        }
    }

    @Test("A command fails with noLeader and is never sent if no leader is elected in time")
    func noLeader() async throws {
        try await Bench.with { cluster in
            [Self.follows(cluster, on: cluster.nodes[0]) { nil }]
        } _: { bench in
            #expect(await code { _ = try await bench.adder.process(1, timeout: .milliseconds(120)) } == .noLeader)
            #expect(bench.nodes[0].commands.isEmpty)
        }
    }

    @Test("After the leader fails, the client sends commands to the new leader")
    func failover() async throws {
        let leader = Counted(0)
        try await Bench.with(nodes: 3) { cluster in
            cluster.nodes.enumerated().map { position, node in
                let leads = cluster.leads(Adder(), on: node)
                return { received in
                    if case .request(.locate) = received {
                        let term = Term(UInt64(leader.value + 1))
                        return [.respond(cluster.located(at: node, leader: cluster.nodes[leader.value], term: term))]
                    }
                    return position == leader.value
                        ? leads(received) : [cluster.rejections(received.commands, .notLeader, from: node)]
                }
            }
        } _: { bench in
            let first = try await bench.adder.process(1)
            #expect(first.leader?.description == "kv@n1")
            leader.change { $0 = 2 }
            await bench.nodes[0].stop()
            // Allow one unknown outcome, because the command may have been in flight when the connection was lost.
            var second = await code { _ = try await bench.adder.process(2) }
            if second == .outcomeUnknown { second = await code { _ = try await bench.adder.process(2) } }
            #expect(second == nil)
            let third = try await bench.adder.process(1)
            #expect(third.leader?.description == "kv@n3")
        }
    }

    @Test("Local queries move to another member if their member stops or hangs", arguments: [true, false])
    func localIsGone(_ isClosed: Bool) async throws {
        let silent = Counted<Int?>(nil)
        try await Bench.with(nodes: 2) { cluster in
            cluster.nodes.enumerated().map { position, node in
                let answers = cluster.leads(Adder(), on: node)
                return { received in position == silent.value && !received.isHello ? [] : answers(received) }
            }
        } _: { bench in
            func query(_ timeout: Duration) async throws {
                _ = try await bench.adder.query(.init(), consistency: .local, timeout: timeout)
            }
            try await query(.seconds(20))
            let first = try #require(
                bench.nodes.firstIndex { $0.received.contains { if case .queries = $0 { true } else { false } } })
            silent.change { $0 = first }
            if isClosed {
                await bench.nodes[first].stop()
            } else {
                #expect(await code { try await query(.milliseconds(50)) } == .timeout)
            }
            try await query(.seconds(20))
            #expect(bench.nodes[1 - first].received.contains { if case .queries = $0 { true } else { false } })
        }
    }

    @Test("The client reconnects after a lost connection")
    func reconnects() async throws {
        try await Bench.with { cluster in
            [cluster.leads(Adder())]
        } _: { bench in
            _ = try await bench.adder.process(1)
            await bench.nodes[0].dropConnections()
            await bench.nodes[0].wait { received in
                received.filter { if case .hello = $0 { true } else { false } }.count == 2
            }
            let result = try await bench.adder.process(1)
            #expect(result.reply == 2)
        }
    }

    @Test("A request waits for the leader's node to reconnect, without needing to locate the leader again")
    func leaderIsBack() async throws {
        let isAway = Counted(false)
        let wasAway = Counted(false)
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    switch received {
                    case .hello where isAway.value: [.close]
                    case .request(.locate) where wasAway.value: []
                    default: leads(received)
                    }
                }
            ]
        } _: { bench in
            _ = try await bench.adder.process(1)
            isAway.change { $0 = true }
            wasAway.change { $0 = true }
            await bench.nodes[0].dropConnections()
            func greeted(_ times: Int) async {
                await bench.nodes[0].wait { received in
                    received.filter { if case .hello = $0 { true } else { false } }.count >= times
                }
            }
            // Wait for a failed reconnection attempt, after which the client knows that the node is down.
            await greeted(2)
            let waiting = Task { try await bench.adder.members(timeout: .seconds(20)) }
            await greeted(5)
            isAway.change { $0 = false }
            let members = try await waiting.value
            #expect(members.leader.description == "kv@n1")
        }
    }

    @Test("A request for the member list goes to the new leader if the old leader hangs")
    func membersOfHangingLeader() async throws {
        let leader = Counted(0)
        try await Bench.with(nodes: 2, { $0.suspicionTimeout = .milliseconds(100) }) { cluster in
            cluster.nodes.enumerated().map { position, node in
                let answers = cluster.leads(Adder(), on: node)
                return { received in
                    switch received {
                    case .request(.locate):
                        let term = Term(UInt64(leader.value + 1))
                        return [.respond(cluster.located(at: node, leader: cluster.nodes[leader.value], term: term))]
                    case .request(.members) where position == 0:
                        leader.change { $0 = 1 }
                        return []
                    default: return answers(received)
                    }
                }
            }
        } _: { bench in
            let members = try await bench.adder.members(timeout: .seconds(20))
            #expect(members.leader.description == "kv@n2")
        }
    }

    @Test("The client skips its reconnect backoff for a node that is reported as the new leader")
    func leadsAgain() async throws {
        let term = Counted(1)
        try await Bench.with(nodes: 2) { configuration in
            configuration.minimumBackOff = .seconds(100)
            configuration.maximumBackOff = .seconds(100)
        } scripts: { cluster in
            cluster.nodes.enumerated().map { position, node in
                let leads = cluster.leads(Adder(), on: node)
                return { received in
                    let leader = term.value % 2
                    if case .request(.locate) = received {
                        let now = Term(UInt64(term.value))
                        return [.respond(cluster.located(at: node, leader: cluster.nodes[leader], term: now))]
                    }
                    if position == leader { return leads(received) }
                    guard case .commands(_, let items) = received else { return [] }
                    return [cluster.rejections(items, .notLeader, from: node)]
                }
            }
        } _: { bench in
            for name in ["kv@n2", "kv@n1", "kv@n2"] {
                let result = try await bench.adder.process(1, timeout: .seconds(30))
                #expect(result.leader?.description == name)
                term.change { $0 += 1 }
                if name == "kv@n2" { await bench.nodes[1].dropConnections() }
            }
        }
    }

    @Test("Connecting fails with unreachable if no node is running")
    func unreachable() async throws {
        let node = try await TestNode.start("n1")
        await node.stop()
        var configuration = ClientConfiguration()
        configuration.timeout = .milliseconds(200)
        let error = await code {
            _ = try await FlotillaClient.connect(to: [node.address], configuration: configuration)
        }
        #expect(error == .unreachable)
    }

    @Test("Administrative requests reach the right nodes and return their responses")
    func administration() async throws {
        try await Bench.with(nodes: 2, endpoints: 1) { cluster in
            [cluster.leads(Adder()), cluster.leads(Adder(), on: cluster.nodes[1])]
        } _: { bench in
            let members = try await bench.adder.members()
            #expect(members.configuration == bench.cluster.configuration)
            let leader = try await bench.adder.leader(waiting: true)
            #expect(leader?.description == "kv@n1")
            try await bench.adder.transferLeadership(to: bench.nodes[1].name)
            try await bench.adder.triggerElection(on: bench.nodes[1].name)
            #expect(
                bench.nodes[1].received.contains { received in
                    received.isElection(of: bench.cluster.uid(bench.nodes[1]))
                })
            let clusters = try await bench.client.clusters()
            #expect(clusters.map(\.name) == [bench.cluster.name])
            let overview = try await bench.client.overview(of: bench.nodes[0].name)
            #expect(overview.node.name == bench.nodes[0].name)
            let started = try await bench.client.startCluster(
                ClusterName("new"), machine: "kv", nodes: [bench.nodes[0].name, bench.nodes[1].name])
            #expect(started.leader.description == "new@n1")
        }
    }

    @Test("A listing returns the clusters of responding nodes, and omits an unresponsive node as a source")
    func silentNode() async throws {
        try await Bench.with(nodes: 2) { cluster in
            [
                { if case .request(.fleet(.listServers)) = $0 { [.hold(.done)] } else { [] } },
                cluster.leads(Adder(), on: cluster.nodes[1]),
            ]
        } _: { bench in
            while try await bench.client.nodes().count < 2 { await Task.yield() }
            let (clusters, nodes) = try await bench.client.clustersAndSources(timeout: .seconds(1))
            #expect(clusters.map(\.name) == [bench.cluster.name])
            #expect(nodes == [bench.nodes[1].name])
        }
    }
}

extension Received {
    fileprivate func isElection(of server: ServerUID) -> Bool {
        if case .request(.triggerElection(server)) = self { true } else { false }
    }
}

extension Received {
    fileprivate var isHello: Bool { if case .hello = self { true } else { false } }
}
