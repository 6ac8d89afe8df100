import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests deferred replies, which a state machine sends while applying a later entry.
@Suite struct LateReplyTests {
    /// Sends a command to the leader without waiting for its deferred reply, and returns the command's correlation ID.
    private func ask(_ text: String, _ rig: ScriptedRig, _ place: CommandPrefix.Session? = nil) throws -> UInt64 {
        var bytes = ByteBuffer()
        Text(text).encode(into: &bytes)
        let leader = try rig.leader
        return rig.client(leader).submit([bytes], prefix: CommandPrefix(session: place), to: try rig.uid(leader))[0]
    }

    @Test func `a command waits for its deferred reply without blocking other commands`() throws {
        let rig = try ScriptedRig()
        let client = rig.client(try rig.leader)
        let waiting = try ask("later door", rig)
        #expect(try rig.run("say hello") == "did say")
        #expect(client.results[waiting] == nil && client.rejections[waiting] == nil)
        #expect(try rig.run("answer door open") == "did answer")
        let result = try #require(client.results[waiting])
        #expect(try Text(wholePiece: result.reply) == "open")
        #expect(result.index < rig.fleet.server("c", on: try rig.leader)?.applied ?? .zero)
        // A deferred reply can also be sent when a timer fires, rather than by another command.
        let slow = try ask("later bell", rig)
        try rig.run("timer bell 200")
        #expect(rig.fleet.run { client.results[slow] != nil })
        let link = try #require(client.link)
        #expect(rig.fleet[try rig.leader].kernel.engine.links[link]?.openCommands == 0)
    }

    @Test func `a retried command of a session gets its deferred reply from the next leader`() throws {
        let rig = try ScriptedRig()
        let old = try rig.leader
        let session = try rig.session(at: old)
        func place(_ serial: UInt64) -> CommandPrefix.Session {
            CommandPrefix.Session(id: session, serial: serial, lowestOpenSerial: 1)
        }
        let first = try ask("later door", rig, place(1))
        _ = try ask("later gate", rig, place(2))
        let client = rig.client(old)
        let next = old % 3 + 1
        rig.fleet[old].kernel.transferLeadership(
            of: try #require(rig.fleet.server("c", on: old)), to: try rig.uid(next))
        #expect(rig.fleet.run { rig.fleet.leader(of: "c") == next })
        #expect(client.rejections[first]?.code == .outcomeUnknown)
        // Retry one command before the state machine replies, and the other command afterwards.
        let again = try ask("later door", rig, place(1))
        #expect(rig.client(next).results[again] == nil)
        try rig.run("answer door open")
        try rig.run("answer gate shut")
        let late = try ask("later gate", rig, place(2))
        let other = rig.client(next)
        #expect(try Text(wholePiece: try #require(other.results[again]).reply) == "open")
        #expect(try Text(wholePiece: try #require(other.results[late]).reply) == "shut")
        #expect(other.results[again]?.index == 3, "where the first copy stands")
        #expect(try rig.run("answer door again") == "did answer", "there is nothing left to reply to")
    }

    @Test func `a client gets halted if the state machine fails in the same batch that defers its reply`() throws {
        let rig = try ScriptedRig(1)
        let client = rig.client(1)
        try rig.run("timer fatal 100")
        rig.fleet.run(milliseconds: 95)
        rig.fleet[1].hasPromptDisk = false
        let waiting = try ask("later door", rig)
        rig.fleet.run(milliseconds: 50)
        rig.fleet[1].hasPromptDisk = true
        rig.fleet.sync(rig.fleet[1])
        rig.fleet.settle()
        #expect(rig.fleet.server("c", on: 1)?.failure != nil)
        #expect(client.rejections[waiting]?.code == .halted)
        let link = try #require(client.link)
        #expect(rig.fleet[1].kernel.engine.links[link]?.openCommands == 0)
    }

    @Test func `a disconnected client is removed even if the state machine never replies`() throws {
        let rig = try ScriptedRig(1)
        _ = try ask("later door", rig)
        let server = try #require(rig.fleet.server("c", on: 1))
        #expect(!server.lateReplies.isEmpty)
        rig.fleet.close(try #require(rig.client(1).link), of: rig.fleet[1])
        rig.fleet.run(milliseconds: 2_000)
        #expect(server.lateReplies.isEmpty)
    }

    @Test func `a client that waits for a deferred reply gets outcomeUnknown when the member stops`() throws {
        let rig = try ScriptedRig(1)
        let waiting = try ask("later door", rig)
        #expect(rig.fleet[1].kernel.stopServer(of: try ClusterName("c")) == nil)
        rig.fleet.settle()
        #expect(rig.client(1).rejections[waiting]?.code == .outcomeUnknown)
    }
}
