import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests the auxiliary state of a restarted member that is still restoring its state machine from a snapshot.
@Suite struct AuxStateDuringRestoreTests {
    @Test func `auxiliary state requests fail with busy until the state machine is restored`() async throws {
        let rig = try ScriptedRig(3)
        let fleet = rig.fleet
        let files = try await FleetFiles(fleet)
        #expect(try rig.run("say one") == "did say")
        let other = try rig.leader % 3 + 1
        await files.run(milliseconds: 500)
        await files.snapshot(on: other)
        await files.run(milliseconds: 500)
        fleet.kill(fleet[other])
        try await files.restart(other)
        files.duration = { job in if case .restore = job.work { 2_000 } else { 0 } }
        await files.run(milliseconds: 200)
        let server = try #require(fleet.server("c", on: other))
        #expect(!server.hasMachine)
        let client = fleet.client(of: fleet[other])
        var command = ByteBuffer()
        Text("x").encode(into: &command)
        for call in [AuxCall.ask, .tell] {
            let response = client.response(client.ask(.auxCommand(server.uid, command, call)))
            guard case .error(let error)? = response else {
                Issue.record("\(String(describing: response))")
                continue
            }
            #expect(error.code == .busy)
        }
        await files.run(milliseconds: 3_000)
        let response = client.response(client.ask(.auxCommand(server.uid, command, .ask)))
        guard case .auxReply? = response else {
            Issue.record("\(String(describing: response))")
            return
        }
    }
}
