import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaKernel

/// A client names a session that is later than all that the leader has applied. A newer leader may have opened it.
@Suite struct SessionOfNewerLeaderTests {
    private let fleet: KernelFleet
    private let leader: Int
    private let server: HostedServer
    private let client: TestClient
    private let session: UInt64

    init() throws {
        fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 500)
        leader = try #require(fleet.leader(of: "c"))
        server = try #require(fleet.server("c", on: leader))
        client = fleet.client(of: fleet[leader])
        // The first entry of the next term comes before it.
        session = server.applied.rawValue + 2
    }

    private func cutOffLeader() throws {
        for other in 1...3 where other != leader { fleet.cut(fleet[leader], fleet[other]) }
        try #require(server.core.role == .leader)
    }

    private func errorOfKeepAlive() -> FlotillaError.Code? {
        let asked = client.ask(.keepSessions(server.uid, [session]))
        #expect(fleet.run { client.response(asked) != nil })
        return if case .error(let error)? = client.response(asked) { error.code } else { nil }
    }

    @Test func `a leader that is cut off does not say that it has expired`() throws {
        try cutOffLeader()
        #expect(errorOfKeepAlive() == .notLeader)
    }

    @Test func `a leader that a majority confirms says that it has expired`() {
        #expect(errorOfKeepAlive() == .sessionExpired)
    }

    @Test func `the outcome of a command that is appended in it is unknown`() throws {
        try cutOffLeader()
        let place = CommandPrefix.Session(id: session, serial: 1, lowestOpenSerial: 1)
        let prefix = CommandPrefix(replyMode: .afterAppend, session: place)
        let sent = client.submit([TestClient.addition(5)], prefix: prefix, to: server.uid)[0]
        #expect(client.rejections[sent]?.code == .outcomeUnknown)
    }
}
