import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a request to open a session on a partitioned leader, whose `sessionRegister` entry is then overwritten by
/// another leader.
@Suite struct DisplacedSessionTests {
    private let fleet: KernelFleet
    private let old: Int
    private let server: HostedServer
    private let client: TestClient

    init() throws {
        fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        old = try #require(fleet.leader(of: "c"))
        server = try #require(fleet.server("c", on: old))
        client = fleet.client(of: fleet[old])
    }

    /// Asks a partitioned leader to open a session, and waits until the session's entry has been overwritten.
    ///
    /// - Returns: the request's correlation ID.
    private func askInVain() -> UInt64 {
        for other in 1...3 where other != old { fleet.cut(fleet[old], fleet[other]) }
        _ = client.add(1, 1, 1, 1, 1, to: server.uid)
        let asked = client.ask(.openSession(server.uid, home: nil, timeoutMilliseconds: 60_000))
        let last = server.core.lastIndex
        #expect(fleet.run { fleet.leader(of: "c").map { $0 != old } ?? false })
        fleet.heal()
        #expect(fleet.run { server.core.lastIndex < last }, "its entries are still in the log")
        return asked
    }

    @Test func `the client gets notLeader as soon as its session's entry is overwritten`() {
        let asked = askInVain()
        #expect(fleet.run(atMost: 1_000) { client.response(asked) != nil })
        guard case .error(let error)? = client.response(asked) else {
            Issue.record("\(String(describing: client.response(asked)))")
            return
        }
        #expect(error.code == .notLeader)
    }

    @Test func `a new session opens promptly when the same member becomes leader again`() throws {
        _ = askInVain()
        let next = try #require(fleet.leader(of: "c"))
        let leader = try #require(fleet.server("c", on: next))
        fleet[next].kernel.transferLeadership(of: leader, to: server.uid)
        #expect(fleet.run { server.core.readyToServe })
        let second = client.ask(.openSession(server.uid, home: nil, timeoutMilliseconds: 5_000))
        #expect(fleet.run(atMost: 1_000) { client.response(second) != nil })
        guard case .sessionOpened? = client.response(second) else {
            Issue.record("\(String(describing: client.response(second)))")
            return
        }
    }
}
