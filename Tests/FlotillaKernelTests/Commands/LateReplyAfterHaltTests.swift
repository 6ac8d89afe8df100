import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a leader whose state machine fails for a reason local to its node, while clients are waiting for deferred
/// replies.
@Suite struct LateReplyAfterHaltTests {
    @Test func `a client that waits for a deferred reply gets outcomeUnknown when the leader halts`() throws {
        let rig = try ScriptedRig()
        let leader = try rig.leader
        let session = try rig.session(at: leader)
        let server = try #require(rig.fleet.server("c", on: leader))
        let client = rig.client(leader)
        var command = ByteBuffer()
        Text("later a").encode(into: &command)
        let place = CommandPrefix.Session(id: session, serial: 1, lowestOpenSerial: 1)
        let number = client.submit([command], prefix: CommandPrefix(session: place), to: server.uid)[0]
        #expect(rig.fleet.run { !server.lateReplies.isEmpty })
        let failure = MachineFailure(index: server.applied.next, message: "its next entries are in no file")
        rig.fleet[leader].kernel.engine.halt(server, failure, isLocal: true)
        rig.fleet.settle()
        // The outcome is unknown rather than failed, because the other members have applied the command and the next
        // leader will reply.
        #expect(client.rejections[number]?.code == .outcomeUnknown)
    }
}
