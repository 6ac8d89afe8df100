import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests how nodes connect, verify each other's identity and detect failures.
@Suite struct PeerTests {
    @Test func `nodes that dial each other simultaneously keep one connection`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 300)
        for node in fleet.nodes {
            #expect(node.kernel.peers.filter(\.isUp).count == 2)
            #expect(node.kernel.engine.links.count == 2)
        }
    }

    @Test func `idle clusters cause no traffic except pings, regardless of the number of clusters`() throws {
        func frames(clusters: Int) throws -> [FrameType] {
            let fleet = try KernelFleet(3)
            fleet.run(milliseconds: 50)
            for number in 0..<clusters { try fleet.start("c\(number)", on: [1, 2, 3]) }
            fleet.run(milliseconds: 1_000)
            for node in fleet.nodes { node.sentToPeers = [] }
            fleet.run(milliseconds: 5_000)
            return fleet.nodes.flatMap(\.sentToPeers)
        }
        let few = try frames(clusters: 1)
        let many = try frames(clusters: 40)
        #expect(Set(many.map(\.rawValue)) == Set([FrameType.ping, .pong].map(\.rawValue)))
        #expect(abs(many.count - few.count) <= 12)
    }

    @Test func `a page of a peer's cluster list is kept even if it arrives while the peer is deemed down`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 500)
        let server = try #require(fleet.server("c", on: 1))
        let member = try #require(fleet.server("c", on: 2))
        let peer = try #require(fleet[1].kernel.peersByID[fleet[2].id])
        let belief = PeerMessage.Leaderships.Cluster(
            cluster: server.creation.clusterID, server: member.uid, term: member.core.term, leader: member.core.leader)
        let last = PeerMessage.Leaderships(wantsAnswer: false, isLast: true, clusters: [])

        peer.isUp = false
        fleet[1].kernel.engine.receive(
            PeerMessage.Leaderships(wantsAnswer: false, isLast: false, clusters: [belief]), from: peer)
        peer.isUp = true
        fleet[1].kernel.engine.receive(last, from: peer)
        #expect(server.core.isUp(member.uid))

        // The next list is complete and does not contain the member, so the member is marked as down.
        fleet[1].kernel.engine.receive(last, from: peer)
        #expect(!server.core.isUp(member.uid))
    }

    @Test func `a killed leader is replaced within 150 milliseconds`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 500)
        let leader = try #require(fleet.leader(of: "c"))
        fleet.kill(fleet[leader])
        let killed = fleet.now
        #expect(fleet.run { fleet.leader(of: "c").map { $0 != leader } ?? false })
        #expect(fleet.now - killed <= .milliseconds(150))
    }

    @Test func `after a node's death all of its clusters elect another leader at the first attempt`() throws {
        let fleet = try KernelFleet(3)
        let names = (0..<30).map { "c\($0)" }
        for name in names { try fleet.start(name, on: [1, 2, 3]) }
        fleet.run(milliseconds: 500)
        #expect(names.allSatisfy { fleet.leader(of: $0) == 1 && fleet.server($0, on: 1)?.core.term == 1 })
        fleet.kill(fleet[1])
        #expect(fleet.run(atMost: 200) { names.allSatisfy { fleet.leader(of: $0) != nil } })
        // In each cluster, two members start elections, often simultaneously. Term 2 shows that the vote was not split.
        #expect(names.allSatisfy { fleet.server($0, on: 2)?.core.term == 2 })
    }

    @Test func `a partitioned leader steps down and its followers elect a new leader`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        for other in [1, 2, 3] where other != leader { fleet.cut(fleet[leader], fleet[other]) }
        #expect(fleet.run { fleet.server("c", on: leader)?.core.role != .leader })
        #expect(fleet.run { fleet.leader(of: "c") != nil })
        let new = try #require(fleet.leader(of: "c"))
        fleet.heal()
        fleet.run(milliseconds: 2_000)
        #expect(fleet.leader(of: "c") == new, "the return of the old leader does not disturb the new one")
        #expect(fleet.server("c", on: leader)?.core.leader == fleet.server("c", on: new)?.uid)
    }

    @Test func `a partitioned leader rejects a consistent query but answers a local query`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let server = try #require(fleet.server("c", on: leader))
        for other in [1, 2, 3] where other != leader { fleet.cut(fleet[leader], fleet[other]) }
        let client = fleet.client(of: fleet[leader])
        let number = client.query(server.uid, .consistent)
        fleet.run(milliseconds: 3_000)
        #expect(client.results[number] == nil)
        #expect(client.rejections[number]?.code == .notLeader)
        #expect(client.number(client.query(server.uid, .local)) == 0)
    }

    @Test func `a follower asks the leader before it answers a consistent query`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let server = try #require(fleet.server("c", on: leader))
        _ = fleet.client(of: fleet[leader]).add(42, to: server.uid)
        let follower = try #require(fleet.server("c", on: leader % 3 + 1))
        let client = fleet.client(of: fleet[leader % 3 + 1])
        #expect(client.number(client.query(follower.uid, .consistent)) == 42)
    }

    @Test func `a locate request can wait until the cluster has elected a new leader`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let survivor = leader % 3 + 1
        let client = fleet.client(of: fleet[survivor])
        fleet.kill(fleet[leader])
        let number = client.ask(.locate(cluster: try ClusterName("c"), waits: true, timeoutMilliseconds: 5_000))
        #expect(client.responses[number] == nil, "the dead leader is not named")
        #expect(fleet.run { client.responses[number] != nil })
        guard case .located(let located)? = client.responses[number] else {
            Issue.record("not located")
            return
        }
        let new = try #require(fleet.leader(of: "c"))
        #expect(located.leader == fleet.server("c", on: new)?.uid)
    }

    @Test func `a leadership transfer succeeds, but is rejected for an unknown member or the leader`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let target = leader % 3 + 1
        let server = try #require(fleet.server("c", on: leader))
        let client = fleet.client(of: fleet[leader])
        func transfer(to node: String) throws -> ClientResponse? {
            let number = client.ask(
                .transferLeadership(server.uid, to: try NodeName(node), timeoutMilliseconds: 2_000))
            _ = fleet.run(atMost: 3_000) { client.responses[number] != nil }
            return client.responses[number]
        }
        guard case .error(let unknown)? = try transfer(to: "n9"), case .error(let own)? = try transfer(to: "n\(leader)")
        else {
            Issue.record("not refused")
            return
        }
        #expect(unknown.code == .unknownMember && own.code == .alreadyLeader)
        #expect(try transfer(to: "n\(target)") == .done)
        #expect(fleet.run { fleet.leader(of: "c") == target })
    }

    @Test func `a node refuses an older incarnation of a peer, a peer with its own name, and itself`() throws {
        let fleet = try KernelFleet(2)
        fleet.run(milliseconds: 100)
        let kernel = fleet[1].kernel
        let other = NodeAddress(host: "host", port: 9)
        func refusal(
            _ id: NodeID, _ name: String, _ incarnation: UInt64, _ start: Hello.Start = Hello.Start()
        ) throws -> String? {
            kernel.refusal(
                of: Hello.Node(id: id, name: try NodeName(name), incarnation: Incarnation(incarnation), address: other),
                start)?.message
        }
        #expect(try refusal(fleet[2].id, "n2", 0)?.contains("old copy") == true)
        #expect(try refusal(NodeID(high: 9, low: 9), "n1", 1)?.contains("named n1 too") == true)
        #expect(try refusal(fleet[1].id, "n1", 2)?.contains("itself") == true)
        #expect(try refusal(fleet[2].id, "n2", 2) == nil)
        #expect(try refusal(fleet[2].id, "n2", 1) == nil, "another connection of the same process")
    }

    @Test func `an outdated copy of a data directory is detected, also in later runs on that copy`() throws {
        let fleet = try KernelFleet(2)
        fleet.run(milliseconds: 100)
        let peer = try #require(fleet[1].kernel.peersByID[fleet[2].id])
        peer.incarnation = Incarnation(7)
        peer.start = Hello.Start(number: 70, previous: 60, lastBatch: 100)
        peer.lastBatch = 200
        func sign(_ incarnation: UInt64, _ number: UInt64, after previous: UInt64, at batch: UInt64) -> String? {
            peer.signOfOldCopy(
                Incarnation(incarnation), Hello.Start(number: number, previous: previous, lastBatch: batch))
        }
        #expect(sign(7, 70, after: 60, at: 100) == nil, "another connection of the same process")
        #expect(sign(7, 71, after: 60, at: 100)?.contains("another one") == true, "made before the last start")
        #expect(sign(8, 80, after: 70, at: 200) == nil && sign(9, 90, after: 80, at: 200) == nil)
        #expect(sign(8, 80, after: 61, at: 200)?.contains("does not know") == true)
        #expect(sign(8, 80, after: 70, at: 199)?.contains("199") == true, "made since the last start")
        let address = NodeAddress(host: "host", port: 9)
        let node = Hello.Node(id: fleet[2].id, name: peer.name, incarnation: Incarnation(8), address: address)
        let copy = Hello.Start(number: 81, previous: 70, lastBatch: 199)
        #expect(fleet[1].kernel.refusal(of: node, copy)?.message.contains("old copy") == true)
        #expect(sign(9, 91, after: 81, at: 300) != nil, "it has written a lot meanwhile")
        #expect(sign(8, 82, after: 70, at: 200) == nil, "the right disk is put back")
    }

    @Test func `an accepted run of a node stays valid after a refused handshake reuses its run number`() throws {
        let fleet = try KernelFleet(2)
        fleet.run(milliseconds: 100)
        let peer = try #require(fleet[1].kernel.peersByID[fleet[2].id])
        let start = Hello.Start(number: 70, previous: 60, lastBatch: 100)
        peer.start = start
        let next = Hello.Node(id: fleet[2].id, name: peer.name, incarnation: Incarnation(2), address: peer.address)
        let claimed = Hello.Start(number: 70, previous: 1, lastBatch: 100)
        #expect(fleet[1].kernel.refusal(of: next, claimed) != nil)
        #expect(peer.signOfOldCopy(Incarnation(1), start) == nil, "it has lost its connection")
        let restarted = Hello.Start(number: 80, previous: 70, lastBatch: 100)
        #expect(peer.signOfOldCopy(Incarnation(2), restarted) == nil)
    }

    @Test func `a node whose write-ahead log has lost durable records is refused by its peers`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        fleet[2].status.lastBatch = 1_000
        fleet.run(milliseconds: 2_000)
        #expect(try #require(fleet[1].kernel.peersByID[fleet[2].id]).lastBatch == 1_000)
        fleet.kill(fleet[2])
        // The simulated write-ahead log has no batch numbers, so the restarted node reports batch 0 and appears to run
        // on an outdated copy.
        try fleet.restart(fleet[2])
        fleet.run(milliseconds: 2_000)
        #expect(fleet[1].kernel.peersByID[fleet[2].id]?.isUp == false)
        #expect(fleet[2].kernel.peers.allSatisfy { !$0.isUp })
        #expect(fleet[1].events.contains { if case .engine(.peerHasForgotten) = $0 { true } else { false } })
        #expect(fleet.leader(of: "c") != nil, "the others go on")
    }

    @Test func `leadership lists are exchanged if digests keep differing, but seldom while they change`() throws {
        let fleet = try KernelFleet(2)
        try fleet.start("c", on: [1, 2])
        fleet.run(milliseconds: 1_000)
        let kernel = fleet[1].kernel
        let peer = try #require(kernel.peers.first)
        func lists(after digests: [UInt64]) -> UInt64 {
            let before = peer.counters.leadershipLists
            fleet.run(milliseconds: 5)
            for digest in digests {
                kernel.engine.compare(
                    .init(sequence: 1, digest: digest, count: 1, lastBatch: 0, isFull: false, wallClock: 0), with: peer)
            }
            return peer.counters.leadershipLists - before
        }
        #expect(lists(after: [1]) == 0)
        #expect(lists(after: [1]) == 1)
        #expect(lists(after: Array(2...10)) == 0, "clusters elect leaders")
        #expect(lists(after: [11]) == 1)
        #expect(lists(after: [12, peer.digest, 12, peer.digest]) == 0)
    }

    @Test func `requests during the pause after a long leadership list cause only one further list`() throws {
        let fleet = try KernelFleet(2)
        for number in 0..<500 { try fleet.start("c\(number)", on: [1, 2]) }
        fleet.run(milliseconds: 1_000)
        let kernel = fleet[1].kernel
        let peer = try #require(kernel.peers.first)
        let before = peer.counters.leadershipLists
        // Deliver many mismatched pings together, as if they had waited in a queue.
        for _ in 0..<20 {
            kernel.engine.compare(
                .init(sequence: 1, digest: 1, count: 1, lastBatch: 0, isFull: false, wallClock: 0), with: peer)
        }
        #expect(peer.counters.leadershipLists == before + 1)
        fleet.run(milliseconds: 90)
        #expect(peer.counters.leadershipLists == before + 1)
        fleet.run(milliseconds: 1_000)
        #expect(peer.counters.leadershipLists == before + 2)
    }

    /// A member is notified only once that a node is down. If the member accepted a late message from a leader on that
    /// node, it would follow that leader forever.
    @Test func `Raft messages from a node that is considered down are dropped`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 4_000)
        let leading = try #require(fleet.leader(of: "c"))
        let following = leading % 3 + 1
        let leader = try #require(fleet.server("c", on: leading))
        let follower = try #require(fleet.server("c", on: following))
        let peer = try #require(fleet[following].kernel.peersByID[fleet[leading].id])
        // Mark the peer as down while its connection is still open, as after a long time without messages.
        peer.isUp = false
        peer.lastAnswer = .zero
        fleet[following].kernel.engine.step(follower, .peerDown(leader.uid))
        #expect(follower.core.leader == nil)
        _ = fleet.client(of: fleet[leading]).add(1, to: leader.uid)
        #expect(follower.core.leader == nil)
        // When the leader responds to pings again, it is considered up and resends the dropped entries.
        #expect(fleet.run { follower.core.leader == leader.uid && follower.applied == leader.applied })
    }
}
