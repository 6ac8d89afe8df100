import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a node that was down while its cluster moved entirely to other nodes. All members that the node knows have
/// been removed, and the node knows none of the current members.
@Suite struct RejoinAfterClusterMovedTests {
    private let fleet: KernelFleet
    private let name: ClusterName

    init() throws {
        fleet = try KernelFleet(5)
        name = try ClusterName("c")
    }

    private var leader: HostedServer? { fleet.leader(of: "c").flatMap { fleet.server("c", on: $0) } }

    private func isVoter(_ number: Int) -> Bool {
        guard let leader, leader.core.membershipRefusal == nil else { return false }
        return leader.core.committedConfiguration.voters.contains { $0.id.node == fleet[number].name }
    }

    /// Adds a member, and retries until that succeeds.
    private func add(_ number: Int) -> Bool {
        fleet.run(atMost: 20_000) {
            if isVoter(number) { return true }
            if let leader = fleet.leader(of: "c") {
                _ = fleet[leader].kernel.addMember(
                    to: name, on: fleet[number].name, role: .promotable(target: .zero))
            }
            return false
        }
    }

    private func remove(_ number: Int) -> Bool {
        let id = ServerID(cluster: name, node: fleet[number].name)
        return fleet.run(atMost: 20_000) {
            guard let leader, leader.core.membershipRefusal == nil else { return false }
            if !leader.core.committedConfiguration.members.contains(where: { $0.id == id }) { return true }
            if let number = fleet.leader(of: "c") { _ = fleet[number].kernel.removeMember(id, from: name) }
            return false
        }
    }

    @Test func `a node can rejoin a cluster that has replaced all members that the node knew`() throws {
        try fleet.start("c", on: [1, 2, 3])
        let first = try #require(fleet.leader(of: "c"))
        let away = first % 3 + 1
        fleet.run(milliseconds: 2_000)
        fleet.kill(fleet[away])
        fleet.run(milliseconds: 1_000)
        try #require(add(4))
        try #require(add(5))
        try #require(remove(away))
        for number in 1...3 where number != away {
            try #require(remove(number))
            fleet.run(milliseconds: 1_000)
            fleet.kill(fleet[number])
        }
        try #require(fleet.run { leader != nil })
        try fleet.restart(fleet[away])
        fleet.run(milliseconds: 5_000)
        #expect(add(away), "the member is in the configuration forever, and never runs")
    }
}
