import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a cluster that is restored from archived entries whose effects are addressed to a node with the same name as
/// the restoring node.
@Suite struct EffectsOfRestoredClusterTests {
    @Test func `the effects of entries restored from an archive are not executed again`() throws {
        let fleet = try KernelFleet(1, machines: .scripted(Scripted.Recorder()))
        let restore = try StagedRestore("r", total: nil, machine: "scripted", on: 1, of: fleet)
        let server = try #require(restore.server)
        try restore.upload(
            ["callon n1 hello", "call hello", "say x"].map { text in
                var command = ByteBuffer()
                Text(text).encode(into: &command)
                return command
            })
        #expect(restore.decide(restore.decision()) == .done)
        #expect(fleet.run { fleet.leader(of: "r") == 1 })
        fleet.run(milliseconds: 1_000)
        #expect(server.applied >= 5)
        #expect(fleet[1].calls.isEmpty, "the handler is called for an entry of the old cluster")
    }
}
