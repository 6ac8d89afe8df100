import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests commands with the reply mode `afterAppend`, whose clients receive only the log index and may later wait for
/// that entry.
@Suite struct AppendedCommandTests {
    private let fleet: KernelFleet
    private let server: HostedServer
    private let client: TestClient

    init() throws {
        fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        server = try #require(fleet.server("c", on: 1))
        client = fleet.client(of: fleet[1])
    }

    private func session() throws -> UInt64 {
        let response = client.response(client.ask(.openSession(server.uid, home: nil, timeoutMilliseconds: 5_000)))
        guard case .sessionOpened(let session)? = response else {
            throw FlotillaError(.internalError, "no session: \(String(describing: response))")
        }
        return session.id
    }

    private func append(_ serial: UInt64, of session: UInt64) -> UInt64 {
        let place = CommandPrefix.Session(id: session, serial: serial, lowestOpenSerial: serial)
        return client.submit(
            [TestClient.addition(5)], prefix: CommandPrefix(replyMode: .afterAppend, session: place), to: server.uid)[0]
    }

    @Test(arguments: [false, true])
    func `a command is rejected if its session is closed or is being closed`(isEnding: Bool) throws {
        let session = try session()
        let first = append(1, of: session)
        #expect(client.results[first] != nil)
        if isEnding { fleet[1].hasPromptDisk = false }
        _ = client.ask(.endSessions(server.uid, [session]))
        let second = append(2, of: session)
        #expect(client.rejections[second]?.code == .sessionExpired)
        #expect(client.results[second] == nil)
    }

    @Test func `a new leader that does not know its sessions yet rejects afterAppend commands with busy`() throws {
        let session = try session()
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
        let place = CommandPrefix.Session(id: session, serial: 1, lowestOpenSerial: 1)
        let appended = client.submit(
            [TestClient.addition(5)], prefix: CommandPrefix(replyMode: .afterAppend, session: place), to: server.uid)[0]
        #expect(client.rejections[appended]?.code == .busy)
        let usual = client.submit([TestClient.addition(5)], prefix: CommandPrefix(session: place), to: server.uid)[0]
        fleet[1].hasPromptDisk = true
        fleet.sync(fleet[1])
        #expect(fleet.run { client.results[usual] != nil })
    }

    @Test func `a leader whose whole log was compacted still accepts afterAppend commands of a session`() throws {
        let session = try session()
        fleet[1].kernel.engine.step(server, .compacted(through: server.applied))
        // Stall the disk, so that no further entry is applied.
        fleet[1].hasPromptDisk = false
        let first = append(1, of: session)
        #expect(client.results[first] != nil)
        let second = append(2, of: session)
        #expect(client.results[second] != nil, "\(String(describing: client.rejections[second]))")
    }

    @Test func `awaiting a compacted entry gives outcomeUnknown only if its term cannot be verified`() throws {
        _ = client.add(1, 1, 1, 1, 1, to: server.uid)
        let term = server.core.term
        func wait(_ term: Term) -> ClientResponse? {
            let entry = AppliedEntry(index: 3, term: term)
            return client.response(client.ask(.awaitApplied(server.uid, entry, timeoutMilliseconds: 1_000)))
        }
        func code(_ response: ClientResponse?) -> FlotillaError.Code? {
            if case .error(let error)? = response { error.code } else { nil }
        }
        #expect(wait(term) == .done && code(wait(term.next)) == .overwritten)
        fleet[1].kernel.engine.step(server, .compacted(through: 5))
        #expect(wait(term) == .done, "the last one before the cut is of the same term")
        #expect(code(wait(term.next)) == .overwritten, "terms never fall")
        #expect(wait(.zero) == .done, "whoever names no term is content with any")
        // Start a later term and compact again, so that the last compacted entry has a different term than entry 3.
        fleet[1].kernel.engine.step(server, .triggerElection)
        fleet.kill(fleet[1])
        try fleet.restart(fleet[1])
        let next = try #require(fleet.server("c", on: 1))
        #expect(fleet.run { next.core.readyToServe })
        let caller = fleet.client(of: fleet[1])
        fleet[1].kernel.engine.step(next, .compacted(through: next.core.commitIndex))
        let entry = AppliedEntry(index: 3, term: term)
        let asked = caller.ask(.awaitApplied(next.uid, entry, timeoutMilliseconds: 1_000))
        #expect(code(caller.response(asked)) == .outcomeUnknown)
    }
}
