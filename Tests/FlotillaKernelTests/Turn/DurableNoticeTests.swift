import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaKernel

/// A notice that entries are durable makes a server dirty only if something may have waited for it.
@Suite struct DurableNoticeTests {
    private let fleet: KernelFleet
    private let leader: KernelFleet.Node
    private let server: HostedServer
    private let client: TestClient

    init() throws {
        fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 100)
        let number = try #require(fleet.leader(of: "c"))
        leader = fleet[number]
        server = try #require(fleet.server("c", on: number))
        client = fleet.client(of: leader)
        leader.jobs = []
    }

    private var hasSnapshotJob: Bool { leader.jobs.contains { if case .snapshot = $0.work { true } else { false } } }

    @Test func `a snapshot waits until its entries are on the leader's own disk, and no longer`() {
        leader.hasPromptDisk = false
        let number = client.add(1, to: server.uid)[0]
        fleet.settle()
        #expect(client.number(number) == 1, "a majority has it without the leader")
        #expect(server.applied > server.core.durableIndex)
        client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        fleet.settle()
        #expect(!hasSnapshotJob)
        fleet.sync(leader)
        fleet.settle()
        #expect(hasSnapshotJob)
    }

    @Test func `a member whose machine has failed is deleted once the end of its cluster is on its slow disk`() throws {
        let slow = try #require(fleet.nodes.first { $0 !== leader })
        let member = try #require(slow.kernel.hostedServers.first)
        slow.kernel.halt(member, .init(index: member.applied.next, message: "it has failed"))
        slow.hasPromptDisk = false
        client.ask(.deleteCluster(server.uid, timeoutMilliseconds: 5_000))
        fleet.settle()
        #expect(member.core.committedEnd != nil && !member.isDeleted)
        fleet.sync(slow)
        fleet.settle()
        #expect(member.isDeleted)
    }

    @Test func `a notice of entries that are committed and durable already does not make the server dirty`() {
        leader.hasPromptDisk = false
        _ = client.add(1, to: server.uid)
        fleet.settle()
        let index = server.core.lastIndex
        let again = AppendReply(term: server.core.term, outcome: .matched(index))
        for member in server.members {
            leader.kernel.acknowledge(by: server) {
                $0.step(.appendReply(again), from: member.uid, now: leader.kernel.now, actions: &$1)
            }
        }
        #expect(!server.isDirty && !server.core.needsFlush)
    }
}
