import FlotillaAccess
import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a client that loses its write permission after a member has received its request, but before the member has
/// applied its session.
@Suite struct WithdrawnRightTests {
    private func allow(_ right: Right, in rig: ScriptedRig) throws {
        let rules = AccessRules(file: try AccessFile("client/app \(right.rawValue) *"), isEnforced: true)
        for node in rig.fleet.nodes { node.kernel.engine.setAccess(rules) }
    }

    @Test func `a keep-alive queued on a lagging member delivers no messages after write is revoked`() throws {
        let rig = try ScriptedRig()
        try allow(.write, in: rig)
        let leader = try rig.leader
        let home = leader % 3 + 1
        let client = try rig.fleet.client(of: rig.fleet[home], as: Speaker("client/app"))
        let late = rig.fleet[home].name
        rig.fleet.delay = { _, to in to.name == late ? Duration.milliseconds(20) : .zero }
        let id = try rig.session(at: leader, home: "\(late)")
        let keepAlive = ClientRequest.keepSessions(try rig.uid(home), [id])
        _ = client.ask(keepAlive)
        let server = try #require(rig.fleet.server("c", on: home))
        #expect(!server.machine.sessions.contains(id), "it is to be behind here")
        try allow(.read, in: rig)
        rig.fleet.delay = { _, _ in .zero }
        #expect(rig.fleet.run(atMost: 2_000) { server.machine.sessions.contains(id) })
        try rig.run("local near", CommandPrefix.Session(id: id, serial: 1, lowestOpenSerial: 1))
        rig.fleet.run(milliseconds: 1_000)
        #expect(client.events[SessionID(id)] == nil)
        try allow(.write, in: rig)
        _ = client.ask(keepAlive)
        #expect(client.events[SessionID(id)] == [.deposed])
    }

    @Test func `a pending request to open a session is rejected when the write permission is revoked`() throws {
        let rig = try ScriptedRig()
        try allow(.write, in: rig)
        let leader = try rig.leader
        let client = try rig.fleet.client(of: rig.fleet[leader], as: Speaker("client/app"))
        let server = try #require(rig.fleet.server("c", on: leader))
        rig.fleet.delay = { _, _ in Duration.milliseconds(20) }
        let asked = client.ask(.openSession(server.uid, home: nil, timeoutMilliseconds: 5_000))
        let id = server.core.lastIndex.rawValue
        #expect(client.response(asked) == nil, "it is to wait here")
        try allow(.read, in: rig)
        rig.fleet.delay = { _, _ in .zero }
        #expect(rig.fleet.run(atMost: 2_000) { server.machine.sessions.contains(id) })
        try rig.run("send 1", CommandPrefix.Session(id: id, serial: 1, lowestOpenSerial: 1))
        rig.fleet.run(milliseconds: 1_000)
        let reason = "client/app may not write to cluster c: it has observe, read"
        #expect(client.response(asked) == .error(FlotillaError(.forbidden, reason)))
        #expect(client.events[SessionID(id)] == nil)
    }
}
