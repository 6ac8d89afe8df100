import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests requests that a restarted leader receives from a session's client while it is still loading the snapshot that
/// contains the session.
@Suite struct SessionDuringRestoreTests {
    private typealias Scene = (files: FleetFiles, server: HostedServer, session: UInt64, client: TestClient)

    /// Restarts the node, and returns when the member is the leader again but is still loading its snapshot, which
    /// takes two seconds. The snapshot covers the whole log.
    private func restarted() async throws -> Scene {
        let rig = try ScriptedRig(1)
        let fleet = rig.fleet
        let files = try await FleetFiles(fleet)
        let session = try rig.session(at: 1)
        await files.snapshot(on: 1)
        await files.run(milliseconds: 500)
        fleet.kill(fleet[1])
        try await files.restart(1)
        files.duration = { job in if case .restore = job.work { 2_000 } else { 0 } }
        let server = try #require(fleet.server("c", on: 1))
        #expect(await files.run { server.core.readyToServe })
        #expect(server.applied == server.restart.lastIndex, "there are entries behind the snapshot")
        #expect(!server.hasMachine)
        return (files, server, session, fleet.client(of: fleet[1]))
    }

    /// The leader loads the session and applies the first new commands in the same event loop turn.
    @Test func `a client whose keep-alive arrives during the restore never misses messages silently`() async throws {
        let (files, server, session, client) = try await restarted()
        let asked = client.ask(.keepSessions(server.uid, [session]))
        // The commands produce more message bytes than the leader queues for a session without a connection.
        var command = ByteBuffer()
        Text("send \(String(repeating: "x", count: 200))").encode(into: &command)
        for serial in 1...400 as ClosedRange<UInt64> {
            let place = CommandPrefix.Session(id: session, serial: serial, lowestOpenSerial: serial)
            client.submit([command], prefix: CommandPrefix(session: place), to: server.uid)
        }
        #expect(!server.hasMachine && client.response(asked) == nil)
        await files.run(milliseconds: 3_000)
        #expect(client.response(asked) == .done)
        #expect(server.hasMachine && server.applied == server.core.lastIndex)
        let events = client.events[SessionID(session)] ?? []
        #expect(
            events.count == 400 || events.contains(.deposed), "\(events.count) of 400 have come, and no word of others")
    }

    @Test func `a client can close its session while the leader is loading its snapshot`() async throws {
        let (files, server, session, client) = try await restarted()
        #expect(client.response(client.ask(.endSessions(server.uid, [session]))) == .done)
        await files.run(milliseconds: 3_000)
        #expect(server.hasMachine && server.applied == server.core.lastIndex)
        #expect(!server.machine.sessions.contains(session), "it lives on until its lease ends")
    }
}
