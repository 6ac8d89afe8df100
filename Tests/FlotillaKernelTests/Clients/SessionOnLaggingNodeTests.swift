import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a keep-alive that reaches the member on the client's home node before that member has applied the entry that
/// opens the session.
@Suite struct SessionOnLaggingNodeTests {
    @Test func `a client receives local messages even if its keep-alive reached a lagging member`() throws {
        let rig = try ScriptedRig()
        let leader = try rig.leader
        let home = leader % 3 + 1
        let local = rig.client(home)
        let late = rig.fleet[home].name
        rig.fleet.delay = { _, to in to.name == late ? Duration.milliseconds(20) : .zero }
        let id = try rig.session(at: leader, home: "\(late)")
        // Send a keep-alive to the home node, as real clients do right after opening a session.
        _ = local.ask(.keepSessions(try rig.uid(home), [id]))
        let server = try #require(rig.fleet.server("c", on: home))
        #expect(!server.machine.sessions.contains(id), "it is to be behind here")
        rig.fleet.delay = { _, _ in .zero }
        #expect(rig.fleet.run(atMost: 2_000) { server.machine.sessions.contains(id) })
        try rig.run("local near", CommandPrefix.Session(id: id, serial: 1, lowestOpenSerial: 1))
        // The event must arrive within a second, long before the client's next periodic keep-alive.
        _ = rig.fleet.run(atMost: 1_000) { local.events[SessionID(id)] != nil }
        #expect(local.events[SessionID(id)] != nil, "neither the message nor a word that something was missed")
    }
}
