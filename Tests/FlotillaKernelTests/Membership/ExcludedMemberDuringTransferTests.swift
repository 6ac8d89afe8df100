import FlotillaConsensus
import FlotillaLog
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a member that learns of its exclusion by a shrink while it is receiving a snapshot from another excluded
/// member.
@Suite(.serialized) struct ExcludedMemberDuringTransferTests {
    @Test func `a member excluded during a snapshot transfer flushes its Raft log to segments`() async throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        #expect(await files.put("k", "v"))
        await files.run(milliseconds: 2_000)
        let third = try #require(fleet.server("c", on: 3)).uid
        for number in 2...3 { fleet.kill(fleet[number]) }
        await files.run(milliseconds: 2_000)
        _ = try fleet[1].kernel.shrink(ClusterName("c"))
        #expect(await files.run { fleet.leader(of: "c") == 1 })

        fleet.cut(fleet[1], fleet[2])
        try await files.restart(2)
        await files.run(milliseconds: 100)
        let second = try #require(fleet.server("c", on: 2))
        let (last, term) = (second.core.lastIndex, second.core.term)
        // Deliver a snapshot offer from the third member, as if its node had crashed right after sending the offer.
        let offer = InstallSnapshot(term: term, index: last + 100, indexTerm: term)
        fleet[2].kernel.engine.step(second, .message(.installSnapshot(offer), from: third))
        let isFlushed = second.log.work.isWritingSegments || second.log.flushed >= last
        try #require(second.log.incoming != nil && !isFlushed, "not as planned")
        fleet.heal()
        #expect(await files.run { fleet.server("c", on: 2) == nil })
        await files.run(milliseconds: 100)
        let kept = try await files.loadAll(2).servers[second.uid]
        #expect(kept?.segments.lookUp(last) != nil, "the log files of the node are released without it")
    }
}
