import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

private protocol Code: Sendable { static var range: ClosedRange<MachineVersion> { get } }
private enum Old: Code { static let range: ClosedRange<MachineVersion> = 0...0 }
private enum New: Code { static let range: ClosedRange<MachineVersion> = 0...2 }

/// A state machine that sums numbers, in an old and a new release. The old release throws on the command 13.
private struct Sum<Kind: Code>: StateMachine {
    struct Broken: Error {}
    static var versions: ClosedRange<MachineVersion> { Kind.range }
    private var sum: Int64 = 0

    init(configuration: MachineConfiguration) {}

    mutating func apply(_ command: Int64, at context: ApplyContext, effects: inout Effects) throws -> Int64 {
        if command == 13, Kind.range.upperBound == 0 { throw Broken() }
        sum += command
        return sum
    }

    func answer(_ query: Nothing, at context: QueryContext) -> Int64 { sum }

    static var registry: MachineRegistry {
        var registry = MachineRegistry()
        registry.register(Sum<Kind>.self, as: "sum")
        return registry
    }
}

/// Tests that a member whose state machine has failed or is not loaded is the leader only while no other member can be.
@Suite struct HaltedMemberElectionTests {
    /// Node 3 lacks the state machine, and so is halted. It acknowledges a command that node 2 has not received when
    /// the leader is killed.
    @Test func `commands that only a halted follower has acknowledged survive the leader's crash`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        #expect(fleet.leader(of: "c") == 1)
        fleet.kill(fleet[3])
        fleet.machinesOfNodes[fleet[3].name] = MachineRegistry()
        try fleet.restart(fleet[3])
        fleet.run(milliseconds: 3_000)
        #expect(fleet.server("c", on: 3)?.failure != nil)
        #expect(fleet.leader(of: "c") == 1)
        let uid = try #require(fleet.server("c", on: 1)).uid
        fleet.delay = { from, to in
            from === fleet.nodes[0] && to === fleet.nodes[1] ? Duration.milliseconds(20) : Duration.zero
        }
        let client = fleet.client(of: fleet[1])
        #expect(client.number(client.add(5, to: uid)[0]) == 5, "acknowledged")
        fleet.kill(fleet[1])
        fleet.delay = { _, _ in Duration.zero }
        #expect(fleet.run { fleet.leader(of: "c") == 2 })
        let other = fleet.client(of: fleet[2])
        #expect(other.number(other.add(1, to: try #require(fleet.server("c", on: 2)).uid)[0]) == 6)
    }

    /// Only node 3 supports the cluster's state machine version, as in `HaltedLeaderHandoverTests`. After a restart,
    /// the member on node 1 or 2 is briefly the leader.
    @Test func `a leader with outdated code returns retryable errors instead of halted`() throws {
        var configuration = KernelConfiguration()
        configuration.machineUpgrade = .quorum
        let fleet = try KernelFleet(3, machines: Sum<Old>.registry, configuration: configuration)
        try fleet.start("c", machine: "sum", on: [1, 2, 3])
        fleet.kill(fleet[3])
        fleet.machinesOfNodes[fleet[3].name] = Sum<New>.registry
        try fleet.restart(fleet[3])
        fleet.run(milliseconds: 1_000)
        if let leader = fleet.leader(of: "c"), leader < 3 {
            let uid = try #require(fleet.server("c", on: leader)).uid
            fleet.client(of: fleet[leader]).ask(
                .transferLeadership(uid, to: fleet[3].name, timeoutMilliseconds: 1_000))
            fleet.run(milliseconds: 2_000)
        }
        #expect(fleet.run { [1, 2].allSatisfy { fleet.server("c", on: $0)?.failure?.isOfVersion ?? false } })
        for number in 1...3 { fleet.kill(fleet[number]) }
        fleet.delay = { _, _ in Duration.milliseconds(20) }
        for number in 1...2 { try fleet.restart(fleet[number]) }
        #expect(fleet.run { fleet.leader(of: "c") != nil })
        let leader = try #require(fleet.leader(of: "c"))
        let uid = try #require(fleet.server("c", on: leader)).uid
        let client = fleet.client(of: fleet[leader])
        let early = client.add(100, to: uid)[0]
        fleet.run(milliseconds: 200)
        let late = client.add(1_000, to: uid)[0]
        try fleet.restart(fleet[3])
        fleet.run(milliseconds: 10_000)
        #expect(fleet.leader(of: "c") == 3)
        // The first command is in the log, and the third node applies it. The other command was never appended.
        #expect(client.rejection(early)?.code == .outcomeUnknown)
        #expect([.transferring, .notLeader].contains(client.rejection(late)?.code))
    }

    /// All members halt at the same command. Nodes 2 and 3 then restart with fixed code, while the leader keeps the old
    /// code.
    @Test func `a leader whose state machine has failed transfers leadership to a working member`() throws {
        let fleet = try KernelFleet(3, machines: Sum<Old>.registry)
        try fleet.start("c", machine: "sum", on: [1, 2, 3])
        #expect(fleet.leader(of: "c") == 1)
        let client = fleet.client(of: fleet[1])
        let uid = try #require(fleet.server("c", on: 1)).uid
        #expect(client.rejection(client.add(13, to: uid)[0])?.code == .halted)
        for number in 2...3 {
            fleet.kill(fleet[number])
            fleet.machinesOfNodes[fleet[number].name] = Sum<New>.registry
            try fleet.restart(fleet[number])
            fleet.run(milliseconds: 2_000)
        }
        fleet.run(milliseconds: 30_000)
        let leader = try #require(fleet.leader(of: "c"))
        #expect(fleet.server("c", on: leader)?.failure == nil)
    }
}
