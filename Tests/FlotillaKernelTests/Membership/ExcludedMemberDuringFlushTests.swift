import FlotillaConsensus
import FlotillaLog
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a three-member cluster that was shrunk to one member, after which the two excluded members return and elect
/// their own leader. The surviving member reaches only their follower, which is writing a segment at that time.
@Suite struct ExcludedMemberDuringFlushTests {
    /// Notifies an excluded follower of the shrink while the follower is flushing.
    ///
    /// - Parameter isStopped: Whether an operator has stopped the follower.
    @Test(arguments: [false, true])
    func `a member excluded during a flush is quarantined when the flush finishes`(isStopped: Bool) throws {
        let fleet = try KernelFleet(3)
        let name = try ClusterName("c")
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 2_000)
        for number in 2...3 { fleet.kill(fleet[number]) }
        fleet.run(milliseconds: 2_000)
        _ = try fleet[1].kernel.shrink(name)
        #expect(fleet.run { fleet.leader(of: "c") == 1 })
        for number in 2...3 { fleet.cut(fleet[1], fleet[number]) }
        for number in 2...3 { try fleet.restart(fleet[number]) }
        let second = try #require(fleet.server("c", on: 2))
        let third = try #require(fleet.server("c", on: 3))
        #expect(fleet.run { second.core.role == .leader || third.core.role == .leader })
        if second.core.role == .leader { fleet[2].kernel.transferLeadership(of: second, to: third.uid) }
        #expect(fleet.run { third.core.role == .leader && second.core.leader == third.uid })

        let node = fleet[2]
        let last = second.core.durableIndex
        node.kernel.engine.logs.flush(second, through: last)
        fleet.settle()
        let flush = try #require(node.jobs.last { if case .flush = $0.work { true } else { false } })
        if isStopped { #expect(node.kernel.stopServer(of: name) == nil) }
        fleet.heal(fleet[1], node)
        #expect(fleet.run { node.kernel.engine.isConnected(to: fleet[1].name) })
        fleet.run(milliseconds: 2_000)
        #expect(fleet.server("c", on: 3) == nil, "it leads the old members on")
        #expect(node.kernel.servers.lost.isEmpty, "what is not in segments yet would be lost with the log files")

        let segment = Samples.segment(of: second.uid, 1...last)
        node.kernel.engine.jobEnded(
            StorageOutcome(number: flush.number, server: second.uid, result: .success(.flushed([segment]))))
        fleet.run(milliseconds: 2_000)
        #expect(node.kernel.servers[lost: second.uid] != nil)
        #expect(fleet.server("c", on: 2) == nil && fleet.leader(of: "c") == 1)
    }
}
