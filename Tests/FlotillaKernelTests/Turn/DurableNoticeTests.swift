import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests that a notice of durable entries schedules a member for processing only if work may be waiting for those
/// entries.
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

    @Test func `a snapshot starts as soon as its entries are durable on the leader's own disk`() {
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

    @Test func `a halted member is deleted when its cluster's deletion entry is durable on its disk`() throws {
        let slow = try #require(fleet.nodes.first { $0 !== leader })
        let member = try #require(slow.kernel.hostedServers.first)
        slow.kernel.engine.halt(member, .init(index: member.applied.next, message: "it has failed"))
        slow.hasPromptDisk = false
        client.ask(.deleteCluster(server.uid, timeoutMilliseconds: 5_000))
        fleet.settle()
        #expect(member.core.committedEnd != nil && !member.isObsolete)
        fleet.sync(slow)
        fleet.settle()
        #expect(member.isObsolete)
    }

    @Test func `a repeated acknowledgement of committed entries does not schedule work for the leader`() {
        leader.hasPromptDisk = false
        _ = client.add(1, to: server.uid)
        fleet.settle()
        let index = server.core.lastIndex
        let again = AppendReply(term: server.core.term, outcome: .matched(index))
        for member in server.members {
            leader.kernel.engine.acknowledge(by: server) {
                $0.step(.appendReply(again), from: member.uid, now: leader.kernel.now, actions: &$1)
            }
        }
        #expect(!server.isDirty && !server.core.needsFlush)
    }
}
