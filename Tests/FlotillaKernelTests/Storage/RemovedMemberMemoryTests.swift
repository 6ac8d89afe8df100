import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a member that is removed before it learns that its last entries are committed, and that therefore never learns
/// it.
@Suite struct RemovedMemberMemoryTests {
    @Test func `a removed member releases all flushed entries from memory`() async throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leads = await files.run { fleet.server("c", on: 1)?.core.readyToServe == true }
        #expect(leads)
        let leader = try #require(fleet.server("c", on: 1))
        // Stall the other disks, so that only the third member has the entries on disk when it is partitioned.
        for number in [1, 2] { fleet[number].hasPromptDisk = false }
        let value = ByteBuffer(repeating: 1, count: 20_000)
        let client = fleet.client(of: fleet[1])
        let puts = (0..<10).map { number in
            var command = ByteBuffer()
            KeyValue.Command.put(KeyValue.Key("k\(number)"), value, ifIndex: nil).encode(into: &command)
            return command
        }
        client.submit(puts, to: leader.uid)
        fleet.settle()
        let removed = try #require(fleet.server("c", on: 3))
        #expect(removed.core.durableIndex > removed.core.commitIndex)
        for number in [1, 2] {
            fleet.cut(fleet[number], fleet[3])
            fleet[number].hasPromptDisk = true
            fleet.sync(fleet[number])
        }
        let change = MemberChange.remove(try ServerID("c@n3"))
        let asked = client.ask(.changeMembers(leader.uid, change, waits: true, timeoutMilliseconds: 5_000))
        await files.run(milliseconds: 2_000)
        guard case .memberChanged? = client.responses[asked] else {
            Issue.record("\(String(describing: client.responses[asked]))")
            return
        }
        fleet.heal()
        #expect(await files.run { removed.core.isRemoved })
        #expect(removed.core.commitIndex < removed.core.lastIndex)

        fleet[3].kernel.engine.logs.flush(removed, through: removed.core.lastIndex)
        #expect(await files.run { removed.log.flushed == removed.core.lastIndex })
        #expect(fleet[3].kernel.engine.bytesInMemory == 0)
    }
}
