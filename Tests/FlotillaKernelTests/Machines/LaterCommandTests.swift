import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Defines the state machine versions that one release of `Purse` supports.
private protocol Code { static var versions: ClosedRange<MachineVersion> { get } }
private enum OldCode: Code { static let versions: ClosedRange<MachineVersion> = 0...0 }
private enum NewCode: Code { static let versions: ClosedRange<MachineVersion> = 0...1 }

/// A state machine that sums its commands. Negative numbers are valid from version 1 on, and 0 is never valid.
private struct Purse<Release: Code>: StateMachine {
    static var versions: ClosedRange<MachineVersion> { Release.versions }
    var sum: Int64 = 0
    init(configuration: MachineConfiguration) {}
    static func readCommand(from reader: inout WireReader, at version: MachineVersion) throws(WireError) -> Int64 {
        let amount = try Int64(from: &reader)
        guard amount > 0 || version > 0 && amount < 0 else { throw WireError(.malformed, "no command") }
        return amount
    }
    mutating func apply(_ command: Int64, at context: ApplyContext, effects: inout Effects) -> Int64 {
        sum += command
        return sum
    }
    func answer(_ query: Nothing, at context: QueryContext) -> Int64 { sum }
}

@Suite struct LaterCommandTests {
    @Test func `a command of a future version fails as unsupported, and an invalid command as malformed`()
        throws
    {
        var configuration = KernelConfiguration()
        configuration.machineUpgrade = .manual
        var machines = MachineRegistry()
        machines.register(Purse<OldCode>.self, as: "purse")
        let fleet = try KernelFleet(1, machines: machines, configuration: configuration)
        try fleet.start("c", machine: "purse", on: [1])
        // Restart the node with new code. The cluster keeps running the old version until an operator approves the
        // upgrade.
        fleet.kill(fleet[1])
        machines.register(Purse<NewCode>.self, as: "purse")
        fleet.machinesOfNodes[fleet[1].name] = machines
        try fleet.restart(fleet[1])
        #expect(fleet.run { fleet.server("c", on: 1)?.core.readyToServe ?? false })
        let server = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: fleet[1])
        let early = client.add(5, -1, 0, 0, -1, to: server.uid)
        #expect(client.number(early[0]) == 5)
        #expect(
            early.dropFirst().map { client.rejection($0)?.code } == [
                .unsupported, .malformed, .malformed, .unsupported,
            ])
        #expect(client.rejection(early[1])?.message.contains("version 1") ?? false)
        _ = client.ask(.approveVersions([Approval(machine: "purse", version: 1)]))
        #expect(fleet.run { server.machineVersion == 1 })
        let late = client.add(-1, 0, to: server.uid)
        #expect(client.number(late[0]) == 4)
        #expect(client.rejection(late[1])?.code == .malformed)
    }
}
