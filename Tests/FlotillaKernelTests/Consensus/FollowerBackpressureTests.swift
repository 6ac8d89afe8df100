import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import NIOCore
import Synchronization
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a follower that has no disk space for segments, so that its entries accumulate in memory.
@Suite struct FollowerBackpressureTests {
    private static let limit = 200_000
    private static let value = String(repeating: "v", count: 10_000)
    private let fleet: KernelFleet
    private let files: FleetFiles
    private let leader: (server: HostedServer, node: Int)
    private let full: Int
    private let third: Int
    private let follower: HostedServer

    init() async throws {
        var configuration = KernelConfiguration()
        configuration.memoryTableBytes = Self.limit
        fleet = try KernelFleet(4, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        files = try await FleetFiles(fleet)
        leader = try fleet.servingLeader()
        full = leader.node % 3 + 1
        third = full % 3 + 1
        follower = try #require(fleet.server("c", on: full))
        files.disk(full).isFull.withLock { $0 = true }
    }

    private func put(_ count: Int) async {
        for _ in 0..<count {
            #expect(await files.put("k", Self.value))
            await files.run(milliseconds: 50)
        }
    }

    private func submit() -> (client: TestClient, number: UInt64) {
        let client = fleet.client(of: fleet[leader.node])
        var command = ByteBuffer()
        KeyValue.Command.put(KeyValue.Key("k"), ByteBuffer(string: Self.value), ifIndex: nil).encode(into: &command)
        return (client, client.submit([command], to: leader.server.uid)[0])
    }

    @Test func `a follower stays within the memory limit, and catches up when disk space is free`() async throws {
        await put(60)
        #expect(fleet[full].kernel.engine.entryMemory.bytes < Self.limit + 11_000)
        #expect(fleet[full].kernel.engine.isFull && follower.counters.appendsHeldBack > 0)
        #expect(follower.core.leader == leader.server.uid)
        files.disk(full).isFull.withLock { $0 = false }
        #expect(await files.run { follower.applied == leader.server.applied })
    }

    /// The third member crashes just before a command is submitted, so the cluster needs the full follower in order to
    /// commit.
    @Test func `a full follower accepts a member change and earlier commands, but new commands fail`() async throws {
        await put(20)
        fleet.kill(fleet[third])
        let waiting = submit()
        #expect(follower.core.lastIndex < leader.server.core.lastIndex)
        let gone = try #require(leader.server.core.configuration.members.first { $0.id.node == fleet[third].name })
        let change = fleet.send(
            .changeMembers(leader.server.uid, .remove(gone.id), waits: true, timeoutMilliseconds: 10_000),
            to: leader.node)
        #expect(await files.run { change.response != nil })
        #expect(change.response?.changed != nil && waiting.client.results[waiting.number] != nil)
        let refused = submit()
        #expect(refused.client.rejections[refused.number]?.code == .busy)
        #expect(refused.client.rejections[refused.number]?.message.contains("\(fleet[full].name)") == true)
    }

    @Test func `a follower far above its memory limit resumes as soon as its disk has space`() async throws {
        await put(20)
        // Simulate memory that is used by uncommitted entries of other clusters.
        fleet[full].kernel.engine.entryMemory.occupy(3 * Self.limit)
        fleet.kill(fleet[third])
        let waiting = submit()
        await files.run(milliseconds: 3_000)
        #expect(waiting.client.results[waiting.number] == nil)
        files.disk(full).isFull.withLock { $0 = false }
        #expect(await files.run(atMost: 30_000) { waiting.client.results[waiting.number] != nil })
    }

    @Test func `a small cluster keeps accepting commands when a large cluster has filled all nodes`() async throws {
        try fleet.start("small", machine: "kv", on: [1, 2, 3])
        for node in 1...3 { files.disk(node).isFull.withLock { $0 = true } }
        var refusal: FlotillaError?
        for _ in 0..<40 where refusal == nil {
            let put = submit()
            await files.run(milliseconds: 20)
            refusal = put.client.rejections[put.number]
        }
        #expect(refusal?.code == .busy)
        #expect(
            await files.run {
                (1...3).allSatisfy { fleet[$0].kernel.engine.isFull && fleet[$0].kernel.engine.isAnyPeerFull }
            })
        await files.run(milliseconds: 1_000)
        #expect(await files.put("k", "v", of: "small"))
    }

    @Test func `a full follower accepts the no-op entry of a new leader`() async throws {
        await put(20)
        // Wait until the node is considered full, so that its member campaigns later than the third member.
        #expect(await files.run { fleet[full].kernel.engine.isFull })
        fleet.kill(fleet[leader.node])
        #expect(await files.run { fleet.server("c", on: third)?.core.readyToServe == true })
        #expect(await files.get("k", on: third, .consistent) == Self.value)
    }

    @Test func `a follower that restarts with a full disk still learns the commit index`() async throws {
        await put(3)
        fleet.kill(fleet[full])
        await put(1)
        try await files.restart(full)
        fleet[full].status.diskFull = true
        fleet[full].kernel.walCompleted([], status: fleet[full].status)
        let restarted = try #require(fleet.server("c", on: full))
        let last = restarted.core.lastIndex
        try #require(restarted.core.commitIndex < last && last < leader.server.core.lastIndex)
        #expect(await files.run { restarted.applied == last })
        #expect(restarted.core.lastIndex == last)
    }

    @Test func `entries in the open batch count towards the memory limit`() {
        #expect(!fleet[full].kernel.engine.needsBackpressure)
        fleet[full].kernel.engine.open.bytes = ByteBuffer(repeating: 0, count: Self.limit)
        #expect(fleet[full].kernel.engine.needsBackpressure)
    }

    /// After one command, the leader is still pipelining entries to the follower. After more commands, the leader is
    /// waiting for the reply to a probe.
    @Test(arguments: [1, 3]) func `a follower with free space again catches up before any timeout`(
        count: Int
    ) async {
        fleet[full].status.diskFull = true
        fleet[full].kernel.walCompleted([], status: fleet[full].status)
        await put(count)
        #expect(follower.core.lastIndex < leader.server.core.lastIndex)
        fleet[full].status.diskFull = false
        fleet[full].kernel.walCompleted([], status: fleet[full].status)
        await files.run(milliseconds: 60)
        #expect(follower.core.lastIndex == leader.server.core.lastIndex)
    }

    @Test func `a follower requests the declined commands as soon as a flush has freed memory`() async throws {
        await put(25)
        let (last, flushed) = (follower.core.lastIndex, follower.log.flushed)
        files.disk(full).isFull.withLock { $0 = false }
        try #require(await files.run { follower.log.flushed > flushed })
        #expect(follower.core.lastIndex > last)
    }

    @Test func `a follower whose write-ahead log disk is full accepts no commands`() async throws {
        fleet[full].status.diskFull = true
        fleet[full].kernel.walCompleted([], status: fleet[full].status)
        let last = follower.core.lastIndex
        await put(3)
        #expect(follower.core.lastIndex == last)
    }
}
