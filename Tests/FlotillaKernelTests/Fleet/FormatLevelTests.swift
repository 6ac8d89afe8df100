import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests that a cluster uses a new format level only after the nodes of all its members have written that level to
/// their data directories.
@Suite struct FormatLevelTests {
    /// Returns a fleet of three nodes at format level 0 that host the cluster `c`.
    private func olderFleet() throws -> KernelFleet {
        let fleet = try KernelFleet(3)
        try fleet.keepOriginalLevel()
        try fleet.start("c", on: [1, 2, 3])
        return fleet
    }

    /// Restarts nodes with a setting that offers the highest format level.
    private func upgrade(_ numbers: ClosedRange<Int>, of fleet: KernelFleet) throws {
        for number in numbers {
            try fleet.restart(number) { $0.machineUpgrade = .all }
            fleet.run(milliseconds: 1_500)
        }
    }

    /// Returns the set of format levels of all data directories and of all members of `c`.
    private func levels(_ fleet: KernelFleet) -> Set<FormatLevel?> {
        Set(fleet.nodes.map(\.formatLevel) + (1...3).map { fleet.server("c", on: $0)?.core.configuration.formatLevel })
    }

    @Test(arguments: MachineUpgrade.allCases)
    func `a new cluster on new nodes starts at the highest format level`(upgrade: MachineUpgrade) throws {
        var configuration = KernelConfiguration()
        configuration.machineUpgrade = upgrade
        let fleet = try KernelFleet(3, configuration: configuration)
        #expect(try fleet.tryStart(id: 1, on: [1, 2, 3], .named)?.started != nil)
        #expect(levels(fleet) == [.highest] && fleet.server("c", on: 3)?.core.configurationIndex == .zero)
    }

    @Test func `the format level is raised only when the last node is upgraded`() throws {
        let fleet = try olderFleet()
        fleet.configuration.machineUpgrade = .all
        try upgrade(1...2, of: fleet)
        let member = try #require(fleet.server("c", on: 3)).uid
        let spare = try fleet.addNode("n4", peers: ["n1": 1])
        fleet.run(milliseconds: 1_500)
        #expect(try fleet.changeMembers(.move(member, to: fleet[spare].name))?.failure?.code == .unsupported)
        fleet.kill(fleet[3])
        fleet.run(milliseconds: 3_000)
        #expect(levels(fleet) == [.original])
        try upgrade(3...3, of: fleet)
        #expect(fleet.run { levels(fleet) == [.highest] })
        for number in 1...3 { try fleet.restart(number) }
        #expect(levels(fleet) == [.highest])
    }

    @Test(arguments: [MachineUpgrade.manual, .quorum])
    func `in manual and quorum mode, only an operator raises the format level`(setting: MachineUpgrade) throws {
        let fleet = try olderFleet()
        fleet.configuration.machineUpgrade = setting
        for number in 1...3 { try fleet.restart(number) }
        fleet.run(milliseconds: 3_000)
        #expect(levels(fleet) == [.original])
        let unknown = FormatLevel(FormatLevel.highest.rawValue + 1)
        #expect(fleet.ask(.fleet(.approveFormatLevel(unknown)), at: 2)?.failure?.code == .invalidArgument)
        #expect(fleet.ask(.fleet(.approveFormatLevel(.moves)), at: 2)?.roster?[fleet[2].id]?.level == .moves)
        #expect(fleet.run { levels(fleet) == [.moves] })
    }

    @Test func `a member on a dead node at level 0 can be replaced step by step, but not moved`() throws {
        let fleet = try olderFleet()
        let member = try #require(fleet.server("c", on: 3))
        fleet.kill(fleet[3])
        let spare = try fleet.addNode("n4", peers: ["n1": 1])
        fleet.run(milliseconds: 3_000)
        fleet.ask(.fleet(.approveFormatLevel(.highest)), at: 1)
        #expect(fleet.run { [1, 2, spare].allSatisfy { fleet[$0].formatLevel == .highest } })
        fleet.run(milliseconds: 3_000)
        #expect(fleet.members()?.formatLevel == .original)
        #expect(try fleet.changeMembers(.move(member.uid, to: fleet[spare].name))?.failure?.code == .unsupported)

        #expect(try fleet.changeMembers(.add(on: fleet[spare].name, .promotable(target: .zero)))?.failure == nil)
        #expect(fleet.run { fleet.voters() == [1, 2, 3, spare] })
        #expect(try fleet.changeMembers(.remove(member.creation.id))?.failure == nil)
        #expect(fleet.run { fleet.isWhole(on: [1, 2, spare]) && fleet.members()?.formatLevel == .highest })
    }

    @Test func `an approval that times out does not claim that the format level is reached`() throws {
        let fleet = try olderFleet()
        fleet[1].savesRosterPromptly = false
        let client = fleet.client(of: fleet[1])
        let asked = client.ask(.fleet(.approveFormatLevel(.moves)))
        fleet.run(milliseconds: 61_100)
        #expect(client.response(asked)?.failure?.message.hasSuffix("is approved, and not reached yet") == true)
    }

    @Test func `a cluster keeps its format level until all of its nodes have stored the new level`() throws {
        let fleet = try olderFleet()
        fleet[3].savesRosterPromptly = false
        #expect(fleet.ask(.fleet(.approveFormatLevel(.moves)), at: 1)?.roster != nil)
        try fleet.start("d", on: [3, 1, 2])
        fleet.run(milliseconds: 2_000)
        for name in ["c", "d"] { #expect(fleet.server(name, on: 3)?.core.configuration.formatLevel == .original) }
        let job = try #require(fleet[3].jobs.first { if case .markDirectory(.moves) = $0.work { true } else { false } })
        fleet[3].kernel.engine.jobEnded(StorageOutcome(number: job.number, server: job.server, result: .success(.done)))
        #expect(
            fleet.run { ["c", "d"].allSatisfy { fleet.server($0, on: 3)?.core.configuration.formatLevel == .moves } })
    }

    @Test func `a new node does not raise its format level until it has connected to its peers`() throws {
        let fleet = try KernelFleet(2)
        fleet.kill(fleet[2])
        fleet.run(milliseconds: 2_000)
        #expect(fleet[1].formatLevel == .original)
    }

    @Test func `a node with a new data directory adopts the fleet's format level and is rebuilt`() throws {
        let fleet = try olderFleet()
        fleet.ask(.fleet(.approveFormatLevel(.moves)), at: 1)
        #expect(fleet.run { levels(fleet) == [.moves] })
        fleet.kill(fleet[3])
        try fleet.wipe(fleet[3], as: NodeID(high: 9, low: 9))
        #expect(fleet.run { fleet.sees(1, 3) })
        #expect(fleet.ask(.rebuildNode(fleet[3].name), at: 1) == .done)
        #expect(fleet.run { fleet.isWhole(on: [1, 2, 3]) } && levels(fleet) == [.moves])
    }

    /// - Parameter knowsPeers: whether the new data directories list the other nodes as peers. Otherwise each adopts
    ///   the highest level before the fleet connects to it.
    @Test(arguments: [true, false])
    func `replacing every disk does not finish a manual upgrade`(knowsPeers: Bool) throws {
        let fleet = try olderFleet()
        _ = fleet.ask(.fleet(.approveFormatLevel(.moves)), at: 1)
        for number in 1...3 {
            let disk = NodeID(high: 8, low: UInt64(number))
            if !knowsPeers { fleet.peersOfNodes[disk] = [] }
            fleet.kill(fleet[number])
            try fleet.wipe(fleet[number], as: disk)
            fleet.run(milliseconds: 1_500)
            #expect(fleet.ask(.rebuildNode(fleet[number].name), at: number % 3 + 1) == .done)
            try #require(fleet.run { fleet.voters() == [1, 2, 3] })
        }
        for number in 1...3 { try fleet.restart(number) }
        fleet.run(milliseconds: 3_000)
        #expect(fleet.members()?.formatLevel == .moves && (!knowsPeers || levels(fleet) == [.moves]))
        _ = fleet.ask(.fleet(.approveFormatLevel(.highest)), at: 1)
        #expect(fleet.run { levels(fleet) == [.highest] })
    }
}
