import FlotillaMachine
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests adding a member on a node whose code is too old for the cluster's state machine version.
@Suite struct MemberOnOldCodeTests {
    @Test func `no member is added on a node until it supports the cluster's state machine version`() throws {
        let fleet = try KernelFleet(4, machines: .versioned(SecondCode.self))
        fleet.kill(fleet[4])
        fleet.machinesOfNodes[fleet[4].name] = .versioned(FirstCode.self)
        try fleet.restart(fleet[4])
        try fleet.start("c", machine: "versioned", on: [1, 2, 3])
        #expect(fleet.run { fleet.server("c", on: 1)?.machineVersion == 2 })
        let name = try ClusterName("c")
        let leader = try #require(fleet.leader(of: "c"))

        let refused = fleet[leader].kernel.addMember(to: name, on: fleet[4].name, role: .nonVoter)
        guard case .failure(let error) = refused else {
            Issue.record("the member was added")
            return
        }
        #expect(error.code == .clusterChangeNotPermitted)
        #expect(error.message.contains("node n4 has only version 0"), "\(error)")

        fleet.kill(fleet[4])
        fleet.machinesOfNodes[fleet[4].name] = .versioned(SecondCode.self)
        try fleet.restart(fleet[4])
        #expect(fleet.run { fleet[leader].kernel.peers.allSatisfy { $0.isUp } })
        _ = try fleet[leader].kernel.addMember(to: name, on: fleet[4].name, role: .nonVoter).get()
        #expect(fleet.run { (fleet.server("c", on: 4)?.applied ?? .zero) > .zero })
    }
}
