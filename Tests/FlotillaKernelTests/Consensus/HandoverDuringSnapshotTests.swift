import FlotillaConsensus
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a leader whose node lacks the state machine, while the only other running member is still installing a
/// snapshot.
@Suite(.serialized) struct HandoverDuringSnapshotTests {
    @Test(arguments: [0, 8_000]) func `commands do not fail while a healthy member installs a snapshot`(
        restoring: Int
    ) async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let behind = leader % 3 + 1
        let third = behind % 3 + 1
        await files.run(milliseconds: 500)
        for other in [leader, third] { fleet.cut(fleet[behind], fleet[other]) }
        #expect(await files.put("some longer key", "new"))
        for other in [leader, third] { await files.snapshot(on: other) }
        await files.run(milliseconds: 500)
        fleet.kill(fleet[third])
        fleet.kill(fleet[leader])
        fleet.machinesOfNodes[fleet[leader].name] = MachineRegistry()
        try await files.restart(leader)
        files.duration = { if case .restore = $0.work { restoring } else { 0 } }
        fleet.heal()
        #expect(await files.run { fleet.leader(of: "c") == leader })
        let client = fleet.client(of: fleet[leader])
        let source = try #require(fleet.server("c", on: leader))
        var ended: [String] = []
        let since = fleet.now
        while fleet.leader(of: "c") != behind, fleet.now < since + .seconds(60) {
            var command = ByteBuffer()
            KeyValue.Command.put(KeyValue.Key("l"), ByteBuffer(string: "v"), ifIndex: nil).encode(into: &command)
            let number = client.submit([command], to: source.uid)[0]
            await files.run(milliseconds: 250)
            if let error = client.rejection(number), error.code == .halted { ended.append("\(fleet.now - since)") }
        }
        #expect(fleet.leader(of: "c") == behind)
        #expect(ended.isEmpty, "\(ended.count) commands were ended as halted, the first after \(ended.first ?? "")")
    }
}
