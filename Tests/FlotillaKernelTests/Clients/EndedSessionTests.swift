import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests keep-alives for a session that has been closed, or is being closed.
@Suite struct EndedSessionTests {
    private let fleet: KernelFleet
    private let server: HostedServer
    private let client: TestClient
    private let session: UInt64

    init() throws {
        fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        server = try #require(fleet.server("c", on: 1))
        client = fleet.client(of: fleet[1])
        let response = client.response(client.ask(.openSession(server.uid, home: nil, timeoutMilliseconds: 5_000)))
        guard case .sessionOpened(let opened)? = response else {
            throw FlotillaError(.internalError, "no session: \(String(describing: response))")
        }
        session = opened.id
    }

    private func errorOfKeepAlive() -> FlotillaError.Code? {
        let response = client.response(client.ask(.keepSessions(server.uid, [session])))
        return if case .error(let error)? = response { error.code } else { nil }
    }

    @Test func `a keep-alive is rejected once the entry that closes the session is in the log`() {
        fleet[1].hasPromptDisk = false
        #expect(client.response(client.ask(.endSessions(server.uid, [session]))) == .done)
        #expect(server.machine.sessions.contains(session))
        #expect(errorOfKeepAlive() == .busy)
    }

    /// The leader has a committed command that is not applied yet, which is the normal state of a busy leader.
    @Test func `a leader with unapplied entries still reports a closed session as expired`() {
        #expect(client.response(client.ask(.endSessions(server.uid, [session]))) == .done)
        #expect(fleet.run { server.machine.sessions.count == 0 })
        fleet[1].hasPromptDisk = false
        _ = client.add(1, to: server.uid)
        fleet.sync(fleet[1])
        #expect(server.core.commitIndex > server.applied)
        #expect(errorOfKeepAlive() == .sessionExpired)
    }
}
