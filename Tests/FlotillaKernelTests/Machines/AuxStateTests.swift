import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests commands and queries to a member's unreplicated auxiliary state, and the effects that the auxiliary state
/// requests.
@Suite struct AuxStateTests {
    @Test func `each member has its own auxiliary state, which receives commands and answers queries`() throws {
        let rig = try ScriptedRig()
        let leader = try rig.leader
        try rig.run("aux all")
        #expect(rig.fleet.run { rig.recorder.count("cast all") == 3 })
        let other = leader % 3 + 1
        let client = rig.client(other)
        var command = ByteBuffer()
        Text("one").encode(into: &command)
        #expect(client.response(client.ask(.auxCommand(try rig.uid(other), command, .tell))) == .done)
        #expect(try rig.aux("x", at: other) == "follower x all,one")
        #expect(try rig.aux("x", at: leader) == "leader x all")
        #expect(rig.recorder.count("aux applied") > 0)
        rig.fleet.run(milliseconds: 3_000)
        #expect(rig.recorder.count("aux tick") >= 6)
        var silent = ByteBuffer()
        Text("silent").encode(into: &silent)
        for (bytes, code) in [(silent, FlotillaError.Code.unsupported), (ByteBuffer(bytes: [9]), .malformed)] {
            guard
                case .error(let error)? = client.response(
                    client.ask(.auxCommand(try rig.uid(other), bytes, .ask)))
            else {
                Issue.record("it answers")
                return
            }
            #expect(error.code == code)
        }
    }

    @Test func `an auxiliary state can build its reply from Raft log entries`() throws {
        let rig = try ScriptedRig()
        try rig.run("say hello")
        let other = try rig.leader % 3 + 1
        #expect(try rig.allAreTold(["hello"]))
        #expect(try rig.aux("last", at: other) == "say hello, then nothing")
    }

    @Test func `an auxiliary state can append a command on both the leader and a follower`() throws {
        let rig = try ScriptedRig()
        let leader = try rig.leader
        let other = leader % 3 + 1
        for (number, text) in [(leader, "try one"), (other, "try two"), (other, "notify")] {
            var command = ByteBuffer()
            Text(text).encode(into: &command)
            let client = rig.client(number)
            #expect(client.response(client.ask(.auxCommand(try rig.uid(number), command, .tell))) == .done)
            rig.fleet.settle()
        }
        #expect(try rig.allAreTold(["one", "two"]))
        let dropped = rig.fleet[other].events.contains { if case .engine(.effectDropped) = $0 { true } else { false } }
        #expect(dropped, "nobody could be told of the reply")
        // Kill the other two nodes, and check that the command is not appended without a leader.
        for number in 1...3 where number != other { rig.fleet.kill(rig.fleet[number]) }
        rig.fleet.run(milliseconds: 2_000)
        var command = ByteBuffer()
        Text("try three").encode(into: &command)
        let client = rig.client(other)
        #expect(client.response(client.ask(.auxCommand(try rig.uid(other), command, .tell))) == .done)
        #expect(try rig.told(other) == ["one", "two"])
    }

    @Test func `a consistent query to the auxiliary state sees all acknowledged commands`() throws {
        let rig = try ScriptedRig()
        let leader = try rig.leader
        let other = leader % 3 + 1
        var command = ByteBuffer()
        Text("x").encode(into: &command)
        try rig.run("aux one")
        let client = rig.client(other)
        let asked = client.ask(.auxCommand(try rig.uid(other), command, .askConsistently))
        #expect(rig.fleet.run(atMost: 1_000) { client.response(asked) != nil })
        guard case .auxReply(let reply)? = client.response(asked) else {
            Issue.record("no reply: \(String(describing: client.response(asked)))")
            return
        }
        #expect(try Text(wholePiece: reply) == "follower x one")
        // Kill the other two nodes, and check that the query fails without a majority.
        for number in 1...3 where number != other { rig.fleet.kill(rig.fleet[number]) }
        let waiting = client.ask(.auxCommand(try rig.uid(other), command, .askConsistently))
        rig.fleet.run(milliseconds: 2_000)
        if case .auxReply? = client.response(waiting) { Issue.record("it answers without a majority") }
        #expect(
            rig.fleet.run(atMost: 31_000) {
                if case .error? = client.response(waiting) { true } else { false }
            })
    }
}

extension ScriptedRig {
    /// Sends `text` to the auxiliary state on the node `number`, and returns the reply.
    func aux(_ text: String, at number: Int) throws -> String? {
        var command = ByteBuffer()
        Text(text).encode(into: &command)
        let client = client(number)
        guard
            case .auxReply(let reply)? = client.response(
                client.ask(.auxCommand(try uid(number), command, .ask)))
        else { return nil }
        return try Text(wholePiece: reply).text
    }
}
