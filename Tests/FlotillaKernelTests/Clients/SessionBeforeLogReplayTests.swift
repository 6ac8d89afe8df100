import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests requests that a restarted leader receives from a session's client before it has applied the entry that opens
/// the session.
@Suite struct SessionBeforeLogReplayTests {
    private typealias Rig = (rig: ScriptedRig, session: UInt64, client: TestClient, server: HostedServer)

    /// Opens a session and restarts the node. Returns when the member is the leader again, but has not replayed the
    /// session's entry.
    private func restarted() throws -> Rig {
        let rig = try ScriptedRig(1)
        let fleet = rig.fleet
        let session = try rig.session(at: 1)
        fleet.kill(fleet[1])
        try fleet.restart(fleet[1])
        fleet[1].hasPromptDisk = false
        let server = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: fleet[1])
        #expect(
            fleet.run {
                fleet.sync(fleet[1])
                return server.core.role == .leader
            })
        #expect(!server.core.readyToServe)
        #expect(!server.machine.sessions.contains(session))
        return (rig, session, client, server)
    }

    /// Like `restarted()`, but also sends a keep-alive and then lets the leader replay its log. The leader responds
    /// only after the replay, because the log might have closed the session.
    private func heardEarly() throws -> Rig {
        let (rig, session, client, server) = try restarted()
        let asked = client.ask(.keepSessions(server.uid, [session]))
        #expect(client.response(asked) == nil)
        replayLog(of: server, in: rig.fleet)
        #expect(client.response(asked) == .done)
        #expect(server.machine.sessions.contains(session))
        return (rig, session, client, server)
    }

    private func replayLog(of server: HostedServer, in fleet: KernelFleet) {
        fleet[1].hasPromptDisk = true
        fleet.sync(fleet[1])
        #expect(fleet.run { server.core.readyToServe && server.applied == server.core.lastIndex })
    }

    private func say(_ text: String, _ serial: UInt64, of session: UInt64, by client: TestClient, to uid: ServerUID) {
        var command = ByteBuffer()
        Text("send \(text)").encode(into: &command)
        let place = CommandPrefix.Session(id: session, serial: serial, lowestOpenSerial: serial)
        client.submit([command], prefix: CommandPrefix(session: place), to: uid)
    }

    @Test func `a client whose keep-alive precedes the log replay receives messages immediately`() throws {
        let (rig, session, client, server) = try heardEarly()
        say("hello", 1, of: session, by: client, to: server.uid)
        rig.fleet.run(milliseconds: 1_000)
        #expect(client.events[SessionID(session)]?.count == 1)
    }

    @Test func `a client can close a session that the leader has not applied yet`() throws {
        let (rig, session, client, server) = try restarted()
        #expect(client.response(client.ask(.endSessions(server.uid, [session]))) == .done)
        replayLog(of: server, in: rig.fleet)
        #expect(!server.machine.sessions.contains(session))
    }

    @Test func `a client whose keep-alive precedes the log replay is notified when the leader stops`() throws {
        let (rig, session, client, server) = try restarted()
        let asked = client.ask(.keepSessions(server.uid, [session]))
        #expect(rig.fleet[1].kernel.stopServer(of: try ClusterName("c")) == nil)
        rig.fleet.settle()
        #expect(client.response(asked)?.failure != nil)
        #expect(client.events[SessionID(session)] == [.deposed])
    }

    @Test func `a client whose keep-alive precedes the log replay never misses messages silently`() throws {
        let (rig, session, client, server) = try heardEarly()
        let text = String(repeating: "x", count: 1_000)
        for serial in 1...100 as ClosedRange<UInt64> { say(text, serial, of: session, by: client, to: server.uid) }
        rig.fleet.run(milliseconds: 1_000)
        // Send the client's next periodic keep-alive, which reports any gap in the messages.
        #expect(client.response(client.ask(.keepSessions(server.uid, [session]))) == .done)
        let events = client.events[SessionID(session)] ?? []
        #expect(
            events.count == 100 || events.contains(.deposed), "\(events.count) of 100 have come, and no word of others")
    }
}
