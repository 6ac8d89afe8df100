import FlotillaConsensus
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests sessions and connections when a node is paused, or when a client abandons its commands.
@Suite struct PausedNodeTests {
    @Test func `a session survives a pause of its node, and expires when keep-alives stop`() throws {
        var configuration = KernelConfiguration()
        configuration.sessionLease = .seconds(10)
        let fleet = try KernelFleet(1, configuration: configuration)
        try fleet.start("c", on: [1])
        let server = try #require(fleet.server("c", on: 1)).uid
        let client = fleet.client(of: fleet[1])
        let response = client.response(client.ask(.openSession(server, home: nil, timeoutMilliseconds: 5_000)))
        guard case .sessionOpened(let session)? = response else {
            Issue.record("no session: \(String(describing: response))")
            return
        }
        // Pause the node for longer than the lease. Its timers then run before it reads the client's next keep-alive.
        fleet.now = fleet.now + .seconds(12)
        fleet.run(milliseconds: 100)
        #expect(client.response(client.ask(.keepSessions(server, [session.id]))) == .done)
        fleet.run(milliseconds: 9_000)
        #expect(client.response(client.ask(.keepSessions(server, [session.id]))) == .done)
        fleet.run(milliseconds: 11_000)
        #expect(client.response(client.ask(.keepSessions(server, [session.id]))) != .done)
    }

    /// The node is paused for half a second about once per session lease.
    @Test func `a session without keep-alives expires even if its node pauses repeatedly`() throws {
        var configuration = KernelConfiguration()
        configuration.sessionLease = .seconds(10)
        let fleet = try KernelFleet(1, configuration: configuration)
        try fleet.start("c", on: [1])
        let server = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: fleet[1])
        let response = client.response(client.ask(.openSession(server.uid, home: nil, timeoutMilliseconds: 5_000)))
        guard case .sessionOpened(let session)? = response else {
            Issue.record("no session: \(String(describing: response))")
            return
        }
        for _ in 0..<3 {
            fleet.run(milliseconds: 8_000)
            fleet.now = fleet.now + .milliseconds(500)
        }
        #expect(!server.machine.sessions.contains(session.id))
    }

    /// Simulates a client that repeatedly requests a lock and abandons each request.
    @Test(arguments: [false, true])
    func `abandoned deferred replies don't count towards the connection's limit`(isAtOnce: Bool) throws {
        let rig = try ScriptedRig(1)
        let client = rig.client(1)
        let session = try rig.session(at: 1)
        let server = try rig.uid(1)
        func send(_ text: String, _ serial: UInt64, lowestOpen: UInt64? = nil) -> UInt64 {
            var bytes = ByteBuffer()
            Text(text).encode(into: &bytes)
            let place = CommandPrefix.Session(id: session, serial: serial, lowestOpenSerial: lowestOpen ?? serial)
            return client.submit([bytes], prefix: CommandPrefix(session: place), to: server)[0]
        }
        // If `isAtOnce` is set, stall the disk so that the commands are applied in one batch instead of one by one.
        rig.fleet[1].hasPromptDisk = !isAtOnce
        for serial in 1...100 { _ = send("later lock\(serial)", UInt64(serial)) }
        rig.fleet[1].hasPromptDisk = true
        rig.fleet.sync(rig.fleet[1])
        rig.fleet.run(milliseconds: 100)
        let number = try #require(client.link)
        let link = try #require(rig.fleet[1].kernel.engine.links[number])
        #expect(link.openCommands == 0, "its session bounds how many wait")
        let next = send("later other", 101, lowestOpen: 100)
        #expect(link.openCommands == 0 && client.rejections[next] == nil)
        let last = send("say hello", 102)
        #expect(client.results[last] != nil && link.openCommands == 0)
    }

    @Test func `a consumer receives a delivery that is larger than the command size limit`() throws {
        var configuration = KernelConfiguration()
        configuration.commandBytes = 4_096
        let fleet = try KernelFleet(1, configuration: configuration)
        try fleet.start("q", machine: "queue", on: [1])
        let server = try #require(fleet.server("q", on: 1)).uid
        let client = fleet.client(of: fleet[1])
        let response = client.response(client.ask(.openSession(server, home: nil, timeoutMilliseconds: 5_000)))
        guard case .sessionOpened(let session)? = response else {
            Issue.record("no session: \(String(describing: response))")
            return
        }
        func send(_ command: Queue.Command, _ serial: UInt64) {
            var bytes = ByteBuffer()
            command.encode(into: &bytes)
            let place = CommandPrefix.Session(id: session.id, serial: serial, lowestOpenSerial: serial)
            _ = client.submit([bytes], prefix: CommandPrefix(session: place), to: server)
        }
        for serial in 1...10 { send(.enqueue(ByteBuffer(repeating: 1, count: 1_000)), UInt64(serial)) }
        send(.subscribe(prefetch: 10), 11)
        #expect(client.events[SessionID(session.id)]?.count == 1)
    }
}
