import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests the session and node monitors of the auxiliary state, which is local to each member.
@Suite struct AuxMonitorTests {
    private let rig: ScriptedRig
    private let leader: Int
    private let other: Int
    private let third: Int

    init() throws {
        rig = try ScriptedRig()
        leader = try rig.leader
        other = leader % 3 + 1
        third = other % 3 + 1
    }

    /// Makes the auxiliary state on the node `number` monitor the session or node `name`.
    private func watch(_ name: String, at number: Int) throws {
        var command = ByteBuffer()
        Text("watch \(name)").encode(into: &command)
        let client = rig.client(number)
        #expect(client.response(client.ask(.auxCommand(try rig.uid(number), command, .tell))) == .done)
        rig.fleet.settle()
    }

    /// Returns the events that the auxiliary state on the node `number` has received.
    private func told(_ number: Int) throws -> [String] {
        let reply = try #require(try rig.aux("x", at: number))
        return reply.split(separator: " ").dropFirst(2).joined().split(separator: ",").map(String.init)
    }

    @Test func `a follower notifies its auxiliary state of a closed session without using the Raft log`() throws {
        let session = try rig.session(at: leader)
        try watch("\(session)", at: other)
        try watch("999", at: other)
        #expect(try told(other) == ["down_999_unknown"])
        let client = rig.client(leader)
        #expect(client.response(client.ask(.endSessions(try rig.uid(leader), [session]))) == .done)
        #expect(rig.fleet.run { (try? told(other)) == ["down_999_unknown", "down_\(session)_ended"] })
        #expect(try told(leader).isEmpty)
        #expect(try rig.told(other).isEmpty, "the machine did not ask for it")
    }

    @Test func `an auxiliary state keeps monitoring a node after a leader change`() throws {
        let name = rig.fleet[third].name
        try watch("\(name)", at: other)
        #expect(try told(other) == ["up_\(name)"])
        _ = rig.client(leader).ask(
            .transferLeadership(try rig.uid(leader), to: rig.fleet[other].name, timeoutMilliseconds: 2_000))
        #expect(rig.fleet.run { rig.fleet.leader(of: "c") == other })
        rig.fleet.kill(rig.fleet[third])
        #expect(rig.fleet.run { (try? told(other)) == ["up_\(name)", "nodedown_\(name)"] })
        try rig.fleet.restart(rig.fleet[third])
        #expect(rig.fleet.run { (try? told(other))?.last == "up_\(name)" })
    }

    @Test func `the state machine can start and stop a node monitor in every member's auxiliary state`() throws {
        let name = rig.fleet[leader].name
        try rig.run("nodeforall \(name)")
        #expect(rig.fleet.run { (1...3).allSatisfy { (try? told($0)) == ["up_\(name)"] } })
        try rig.run("nonodeforall \(name)")
        #expect(rig.fleet.run { rig.fleet.server("c", on: other)?.monitors.aux.nodes.isEmpty ?? false })
        rig.fleet.kill(rig.fleet[leader])
        rig.fleet.run(milliseconds: 2_000)
        #expect(try told(other) == ["up_\(name)"])
    }

    @Test func `an auxiliary state that renews a monitor on each event gets one event per event loop turn`() throws {
        var command = ByteBuffer()
        Text("insist").encode(into: &command)
        let client = rig.client(other)
        #expect(client.response(client.ask(.auxCommand(try rig.uid(other), command, .tell))) == .done)
        rig.fleet.settle()
        let server = try #require(rig.fleet.server("c", on: other))
        let kernel = rig.fleet[other].kernel
        kernel.engine.monitorForAux(.session(SessionID(999)), of: server)
        #expect(kernel.endTurn(), "there is more to come")
        #expect(server.monitors.aux.undelivered.count == 1)
    }
}
