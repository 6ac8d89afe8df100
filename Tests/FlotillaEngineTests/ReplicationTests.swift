import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine

@Suite("Replication, tested without a kernel")
struct ReplicationTests {
    @Test func `a put is acknowledged once a majority has it on disk, and every member applies it`() async throws {
        let cluster = try await EngineCluster()
        let (leader, followers) = (cluster.nodes[0], cluster.nodes[1...])
        for follower in followers { follower.isDiskPaused = true }
        let put = try cluster.put("key", "value", on: leader)
        try await cluster.run { followers.allSatisfy { $0.server.core.lastIndex == LogIndex(2) } }
        #expect(leader.server.core.durableIndex == LogIndex(2) && leader.outcomes[put] == nil)

        cluster.nodes[1].isDiskPaused = false
        try await cluster.result(of: put, on: leader)
        try await cluster.run { followers.allSatisfy { $0.server.applied == LogIndex(2) } }
        for node in cluster.nodes {
            #expect(try await cluster.value(of: cluster.get("key", .local, on: node), on: node) == "value")
        }
    }

    @Test func `a follower rejects a put, and names the leader`() async throws {
        let cluster = try await EngineCluster()
        let follower = cluster.nodes[1]
        let error = await #expect(throws: FlotillaError.self) {
            try await cluster.result(of: cluster.put("key", "value", on: follower), on: follower)
        }
        #expect(error?.code == .notLeader && error?.leader == cluster.nodes[0].server.creation.id)
    }

    @Test func `a linearizable query never returns the value of a leader that has been replaced`() async throws {
        let cluster = try await EngineCluster()
        let (old, others) = (cluster.nodes[0], cluster.nodes[1...])
        try await cluster.result(of: cluster.put("key", "old", on: old), on: old)
        old.isCutOff = true
        let early = try cluster.get("key", .consistent, on: old)
        try await cluster.run { others.contains(where: \.server.core.readyToServe) }
        let new = try #require(others.first { $0.server.core.readyToServe })
        try await cluster.result(of: cluster.put("key", "new", on: new), on: new)

        #expect(try await cluster.value(of: cluster.get("key", .local, on: old), on: old) == "old")
        // The request may still wait or may have failed, but must not have succeeded.
        #expect((try? old.outcomes[early]?.get()) == nil)
        for node in others {
            #expect(try await cluster.value(of: cluster.get("key", .consistent, on: node), on: node) == "new")
        }
    }

    @Test func `a member that lacks compacted entries catches up from a snapshot`() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let cluster = try await EngineCluster(configuration)
        let (leader, laggard) = (cluster.nodes[0], cluster.nodes[2])
        laggard.isCutOff = true
        try await cluster.run { leader.engine.nodesUp.count == 1 }
        for number in 1...20 { try await cluster.result(of: cluster.put("key", "\(number)", on: leader), on: leader) }
        leader.engine.takeSnapshotSoon(of: leader.server)
        try await cluster.run { leader.server.core.logTerms.baseIndex > laggard.server.core.lastIndex }

        laggard.isCutOff = false
        try await cluster.run { laggard.server.applied == leader.server.applied }
        #expect(laggard.server.counters.snapshotsInstalled == 1)
        #expect(try await cluster.value(of: cluster.get("key", .local, on: laggard), on: laggard) == "20")
    }
}
