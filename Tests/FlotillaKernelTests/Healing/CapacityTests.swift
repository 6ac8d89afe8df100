import FlotillaConsensus
import FlotillaFleet
import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// A counter that reports one MiB of memory and of disk space for each unit of its value.
private struct Heavy: StateMachine {
    private var sum: Int64 = 0

    init(configuration: MachineConfiguration) {}

    var estimatedMemoryBytes: Int? { Int(sum) << 20 }
    var estimatedLiveBytes: Int? { Int(sum) << 20 }

    mutating func apply(_ command: Counter.Command, at context: ApplyContext, effects: inout Effects) -> Int64 {
        sum += command.amount
        return sum
    }

    func mayGrow(_ command: Counter.Command) -> Bool { true }

    func answer(_ query: Nothing, at context: QueryContext) -> Int64 { sum }
}

@Suite("Healing on nodes with limited capacity")
struct CapacityTests {
    /// Returns a fleet in which each node has 128 MiB for state machines, and the cluster "c" uses 50 MiB on each of
    /// the first three nodes.
    private func fleet(_ zones: String, heals: Bool = true) throws -> KernelFleet {
        var machines = MachineRegistry()
        machines.register(Heavy.self, as: "counter")
        let fleet = try KernelFleet.healing(zones, machines: machines) {
            ($0.memoryMaxBytes, $0.replaceAfter, $0.healsAutomatically) = (256 << 20, .seconds(2), heals)
        }
        try fill("c", 50, on: [1, 2, 3], in: fleet)
        return fleet
    }

    private func fill(_ name: String, _ megabytes: Int64, on nodes: [Int], in fleet: KernelFleet) throws {
        try fleet.create(name, size: nodes.count, on: nodes)
        let leader = try #require(fleet.leader(of: name))
        let command = CapacityRig.encoded(Counter.Command(amount: megabytes))
        _ = fleet.client(of: fleet[leader]).submit([command], to: try #require(fleet.server(name, on: leader)).uid)
        fleet.run(milliseconds: 300)
    }

    /// Leaves free only a share of the disk space that each node keeps in reserve.
    private func fillDisks(_ numbers: Int..., in fleet: KernelFleet, leaving share: Double = 0.75) {
        for number in numbers {
            fleet[number].kernel.engine.measured(SystemReading(disk: (1 << 30, 1 << 30)))
            let free = Int(Double(fleet[number].kernel.engine.diskReserve) * share)
            fleet[number].kernel.engine.measured(SystemReading(disk: (1 << 30, free)))
        }
        fleet.run(milliseconds: 2_000)
    }

    @Test(arguments: [(1, 2), (3, 4), (5, 1)])
    func `a resize removes the voters that lack disk space`(first: Int, second: Int) throws {
        let fleet = try fleet("aaaaa")
        try fill("wide", 20, on: [1, 2, 3, 4, 5], in: fleet)
        fillDisks(first, second, in: fleet)
        let leader = try #require(fleet.leader(of: "wide"))
        let uid = try #require(fleet.server("wide", on: leader)).uid
        fleet.ask(.setIntent(uid, Intent(voters: 3, isManaged: true)), at: leader)
        #expect(fleet.run { fleet.voters(of: "wide").count == 3 })
        #expect(Set(fleet.voters(of: "wide")).isDisjoint(with: [first, second]))
    }

    @Test func `a move is refused if it would leave no majority with disk space`() throws {
        let fleet = try fleet("aaaa", heals: false)
        fillDisks(2, in: fleet)
        // The new member fits into the reserve of n4, but could not grow there.
        fillDisks(4, in: fleet, leaving: 1)
        let (leader, old) = (try #require(fleet.server("c", on: 1)), try #require(fleet.server("c", on: 3)))
        let error = #expect(throws: FlotillaError.self) {
            try fleet[1].kernel.moveMember(old.uid, to: fleet[4].name, by: leader)
        }
        #expect(error?.message.hasPrefix("c would lose its working majority: c@n2 has too little disk") == true)
    }

    @Test func `a move is cancelled if another disk fills up while the new member catches up`() throws {
        let fleet = try fleet("aaaa", heals: false)
        fillDisks(4, in: fleet, leaving: 1)
        let (leader, old) = (try #require(fleet.server("c", on: 1)), try #require(fleet.server("c", on: 3)))
        _ = try fleet[1].kernel.moveMember(old.uid, to: fleet[4].name, by: leader)
        fleet[1].kernel.engine.measured(SystemReading(disk: (1 << 30, 200 << 20)))
        fleet[1].kernel.updateOwnCapacity()
        #expect(fleet.run { fleet.summary()?.obstacle.contains("would lose its working majority") == true })
        #expect(fleet.run { fleet.members()?.members.count == 3 } && fleet.voters() == [1, 2, 3])
    }

    @Test func `a move is refused if the new member would use up its node's memory`() throws {
        let fleet = try fleet("aaaa", heals: false)
        try fill("other", 90, on: [4], in: fleet)
        fleet.run(milliseconds: 2_000)
        let (leader, old) = (try #require(fleet.server("c", on: 1)), try #require(fleet.server("c", on: 3)))
        let error = #expect(throws: FlotillaError.self) {
            try fleet[1].kernel.moveMember(old.uid, to: fleet[4].name, by: leader)
        }
        #expect(error?.message.hasPrefix("c would reject new data: node n4") == true)
    }

    @Test func `a cluster does not grow onto nodes on which it would reject new data`() throws {
        let fleet = try fleet("aaa")
        try fill("one", 20, on: [1], in: fleet)
        fillDisks(2, 3, in: fleet, leaving: 1)
        let leader = try #require(fleet.server("one", on: 1))
        fleet.ask(.setIntent(leader.uid, Intent(voters: 3, isManaged: true)), at: 1)
        #expect(fleet.run { fleet[1].kernel.shortage(of: leader)?.contains("would lose its working majority") == true })
        fillDisks(2, in: fleet, leaving: 3)
        #expect(fleet.run { fleet.voters(of: "one") == [1, 2, 3] })
    }

    @Test func `rejected commands are counted by resource, and make the health check fail`() throws {
        let fleet = try fleet("aaa")
        fillDisks(2, 3, in: fleet)
        #expect(try fleet.add(1, at: 1) == nil)
        let nodes = (1...3).map { fleet[$0].kernel.overview(detail: .health) }
        #expect(nodes[0]["disk_refusals_total"] == 1 && nodes[0]["memory_refusals_total"] == 0)
        #expect(nodes[0].servers[0]["refused_growth_bytes"] != nil)
        #expect(FleetHealth(ObservedFleet(FleetObservation(nodes: nodes))).failures.map(\.code) == [.noRoom])
    }

    @Test(arguments: [4, 5], [90, 114 as Int64])
    func `healing skips a node that lacks memory for the member`(tight: Int, megabytes: Int64) throws {
        let fleet = try fleet("aaaaa")
        try fill("other", megabytes, on: [tight], in: fleet)
        fleet.kill(fleet[3])
        #expect(fleet.run { fleet.voters() == [1, 2, 9 - tight] })
    }

    @Test func `blocked healing reports the missing resource, and resumes once there is capacity`() throws {
        let fleet = try fleet("aaaa")
        fleet[4].kernel.engine.measured(SystemReading(disk: (1 << 30, 100 << 20)))
        fleet.kill(fleet[3])
        let reason = "2 of 3 voters; node n3 is dead, and node n4 has too little disk space for the member"
        #expect(fleet.run { fleet.summary()?.shortage == reason } && fleet.obstacle(of: 4) == nil)
        fleet.run(milliseconds: 3_000)
        fleet[4].kernel.engine.measured(SystemReading(disk: (1 << 30, 900 << 20)))
        #expect(fleet.run { fleet.voters() == [1, 2, 4] })
    }

    @Test func `of two moves that do not fit together, the second is cancelled, even with auto-heal off`() throws {
        let fleet = try fleet("aaaa", heals: false)
        try fill("d", 50, on: [1, 2, 3], in: fleet)
        try fill("other", 60, on: [4], in: fleet)
        for name in ["d", "c"] {
            let (leader, old) = (try #require(fleet.server(name, on: 1)), try #require(fleet.server(name, on: 3)))
            _ = try fleet[1].kernel.moveMember(old.uid, to: fleet[4].name, by: leader)
        }
        #expect(
            fleet.run { fleet.summary()?.obstacle.contains("cancelled, because node n4 has too little memory") == true }
        )
        #expect(fleet.run { fleet.voters(of: "d") == [1, 2, 4] && fleet.members()?.move == nil })
        #expect(fleet.voters() == [1, 2, 3])
    }

    @Test(arguments: [64, 96])
    func `a member is moved elsewhere if its node's replacement has too little memory`(megabytes: Int) throws {
        let fleet = try fleet("aaaa")
        fleet.configuration.memoryMaxBytes = megabytes << 20
        try fleet.replaceDisk(3)
        #expect(fleet.ask(.rebuildNode(fleet[3].name), at: 1) == .done)
        #expect(fleet.run { fleet.voters() == [1, 2, 4] } && fleet.obstacle(of: 3) == nil)
    }
}
