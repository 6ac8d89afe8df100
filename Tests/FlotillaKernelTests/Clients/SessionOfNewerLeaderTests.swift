import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests requests for a session whose ID is above the leader's applied index, and which a newer leader may therefore
/// have opened.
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
        // Choose the first ID that a newer leader could assign, which follows that leader's no-op entry.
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

    @Test func `a partitioned leader does not report the unknown session as expired`() throws {
        try cutOffLeader()
        #expect(errorOfKeepAlive() == .notLeader)
    }

    @Test func `a leader confirmed by a majority reports the unknown session as expired`() {
        #expect(errorOfKeepAlive() == .sessionExpired)
    }

    @Test func `an afterAppend command in the unknown session fails with outcomeUnknown`() throws {
        try cutOffLeader()
        let place = CommandPrefix.Session(id: session, serial: 1, lowestOpenSerial: 1)
        let prefix = CommandPrefix(replyMode: .afterAppend, session: place)
        let sent = client.submit([TestClient.addition(5)], prefix: prefix, to: server.uid)[0]
        #expect(client.rejections[sent]?.code == .outcomeUnknown)
    }
}
