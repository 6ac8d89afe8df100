import FlotillaConsensus
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests that effects are not repeated when a member restarts while its node keeps running.
@Suite struct EffectsAfterServerRestartTests {
    /// Simulates `flotilla server restart` of a cluster's only member, with and without a snapshot.
    @Test(arguments: [false, true])
    func `effects from before a member's restart are not executed again`(hasSnapshot: Bool) async throws {
        let rig = try ScriptedRig(1) { if !hasSnapshot { $0.applyBytesPerTurn = 100 } }
        let files = try await FleetFiles(rig.fleet)
        let session = try rig.session(at: 1)
        #expect(try rig.run("say a") == "did say")
        if hasSnapshot { await files.snapshot(on: 1) }
        #expect(try rig.run("call first") == "did call")
        #expect(try rig.run("append one") == "did append")
        #expect(
            try rig.run("send hello", CommandPrefix.Session(id: session, serial: 1, lowestOpenSerial: 1)) == "did send")
        await files.run(milliseconds: 1_500)
        #expect(rig.fleet[1].calls.count == 1)

        let name = try ClusterName("c")
        #expect(rig.fleet[1].kernel.stopServer(of: name) == nil)
        #expect(rig.fleet[1].kernel.startServer(of: name) == nil)
        rig.fleet[1].kernel.advance()
        await files.run(milliseconds: 2_000)
        let client = rig.client(1)
        client.ask(.keepSessions(try rig.uid(1), [session]))
        await files.run(milliseconds: 100)
        #expect(rig.fleet[1].calls.count == 1)
        let told = try rig.told(1)
        #expect(told == ["a", "one"])
        let messages = client.events[SessionID(session)]?.count { if case .message = $0 { true } else { false } }
        #expect(messages == 1)
    }
}
