import FlotillaConsensus
import FlotillaFleet
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite struct RepairLimitTests {
    @Test(arguments: [true, false])
    func `a leader's node repairs at most four pinned clusters at a time, with auto-heal off`(isWiped: Bool) throws {
        let fleet = try KernelFleet(3)
        let names = (0..<40).map { "c\($0)" }
        for name in names { try fleet.start(name, on: [1, 2, 3]) }
        fleet.delay = { _, _ in .milliseconds(40) }
        if isWiped {
            try fleet.replaceDisk(3)
            #expect(fleet.ask(.rebuildNode(fleet[3].name), at: 1) == .done)
        } else {
            for name in names { try fleet[3].kernel.deleteServer(of: try ClusterName(name)) }
        }
        var most = 0
        let isRepaired = fleet.run(atMost: 5_000) {
            for node in fleet.nodes {
                let copying = node.kernel.servers.count { leader in
                    leader.core.role == .leader && !leader.isCatalogue
                        && leader.core.peerOverview.contains {
                            !$0.isVoter && $0.match < leader.core.configurationIndex
                        }
                }
                most = max(most, copying)
            }
            return names.allSatisfy { fleet.server($0, on: 3).map { $0.core.configuration.isVoter($0.uid) } == true }
        }
        #expect(isRepaired)
        #expect(most == 4)
    }

    @Test func `a missing member is rebuilt after its node has received another member and the others restart`() throws
    {
        var configuration = KernelConfiguration()
        configuration.rebuildAfter = .seconds(10)
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 1_000)
        try fleet.replaceDisk(3)
        try fleet.start("d", on: [1, 2, 3])
        fleet.run(milliseconds: 2_000)
        for number in [1, 2] {
            try fleet.restart(number)
            fleet.run(milliseconds: 1_000)
        }
        #expect(
            fleet.run(atMost: 20_000) { fleet.server("c", on: 3).map { $0.core.configuration.isVoter($0.uid) } == true }
        )
    }
}
