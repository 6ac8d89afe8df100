import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests the notifications that state machines receive when their member's role changes.
@Suite struct MachineRoleTests {
    private let rig: ScriptedRig

    init() throws { rig = try ScriptedRig() }

    /// Returns the roles that were reported to the state machines while `body` ran.
    private func roles(during body: () throws -> Void) rethrows -> [String] {
        let before = rig.recorder.all.count
        try body()
        let names = Set(MachineRole.allCases.map { "\($0)" })
        return rig.recorder.all.dropFirst(before).filter { names.contains($0) }
    }

    @Test func `the state machine of a deposed leader is notified of the follower role`() throws {
        let leader = try rig.leader
        let target = leader % 3 + 1
        let told = try roles {
            _ = rig.client(leader).ask(
                .transferLeadership(try rig.uid(leader), to: rig.fleet[target].name, timeoutMilliseconds: 2_000))
            #expect(rig.fleet.run { rig.fleet.leader(of: "c") == target })
            rig.fleet.settle()
        }
        #expect(told.sorted() == ["candidate", "follower", "leader"])
    }

    @Test func `a state machine sees receivingSnapshot, and then follower if the snapshot transfer fails`()
        throws
    {
        let leader = try rig.leader
        let other = leader % 3 + 1
        let server = try #require(rig.fleet.server("c", on: other))
        let told = try roles {
            // Offer a snapshot that does not exist, so that the transfer fails when the follower requests it from the
            // leader.
            rig.fleet[other].kernel.engine.logs.receiveOffer(
                of: SnapshotName(index: server.applied + 10, term: server.core.term), from: try rig.uid(leader),
                for: server)
            rig.fleet.settle()
        }
        #expect(server.log.incoming == nil)
        #expect(told == ["receivingSnapshot", "follower"])
    }

    @Test func `a leader elected during a snapshot installation is not notified of the follower role`()
        throws
    {
        let leader = try rig.leader
        let server = try #require(rig.fleet.server("c", on: leader))
        let told = roles {
            rig.fleet[leader].kernel.engine.notifyInstalled(server, replacing: server.machine)
            rig.fleet.settle()
        }
        #expect(told == [])
    }
}
