import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests how long a session lease lasts, and when a leader renews it.
@Suite struct SessionLeaseTests {
    private let fleet: KernelFleet

    init() throws {
        var configuration = KernelConfiguration()
        configuration.sessionLease = .seconds(30)
        fleet = try KernelFleet(3, configuration: configuration)
    }

    private func open(lease: UInt32?) throws -> ClientResponse? {
        let (server, node) = try fleet.servingLeader()
        return fleet.ask(
            lease.map {
                .openSessionWithLease(server.uid, home: nil, timeoutMilliseconds: 5_000, leaseMilliseconds: $0)
            }
                ?? .openSession(server.uid, home: nil, timeoutMilliseconds: 5_000), at: node)
    }

    private func session(lease: UInt32? = nil) throws -> SessionOpened {
        guard case .sessionOpened(let opened)? = try open(lease: lease) else {
            throw FlotillaError(.busy, "no session")
        }
        return opened
    }

    private func exists(_ session: SessionOpened) throws -> Bool {
        try fleet.servingLeader().server.machine.sessions.contains(session.id)
    }

    @Test func `a partitioned leader never confirms a keep-alive`() throws {
        try fleet.start("c", on: [1, 2, 3])
        let opened = try session()
        let (server, node) = try fleet.servingLeader()
        #expect(fleet.ask(.keepSessions(server.uid, [opened.id]), at: node) == .done)
        for other in 1...3 where other != node { fleet.cut(fleet[node], fleet[other]) }
        try #require(server.core.role == .leader)
        #expect(fleet.ask(.keepSessions(server.uid, [opened.id]), at: node)?.failure?.code == .notLeader)
    }

    @Test func `a session expires after the lease that its client has chosen`() throws {
        try fleet.start("c", on: [1, 2, 3])
        let (short, usual, long) = (try session(lease: 2_000), try session(), try session(lease: 60_000))
        #expect([short, usual, long].map(\.leaseMilliseconds) == [2_000, 30_000, 60_000])
        fleet.run(milliseconds: 1_900)
        #expect(try exists(short))
        fleet.run(milliseconds: 1_500)
        #expect(try [short, usual, long].map(exists) == [false, true, true])
        fleet.run(milliseconds: 30_000)
        #expect(try [usual, long].map(exists) == [false, true])
    }

    @Test(arguments: [999, 3_600_001] as [UInt32]) func `a lease out of range is refused`(lease: UInt32) throws {
        try fleet.start("c", on: [1, 2, 3])
        #expect(try open(lease: lease)?.failure?.code == .invalidArgument)
    }

    @Test func `an existing session keeps its lease when the nodes' default lease is shortened`() throws {
        try fleet.start("c", on: [1, 2, 3])
        let opened = try session()
        for number in 1...3 { try fleet.restart(number) { $0.sessionLease = .seconds(2) } }
        fleet.run(milliseconds: 20_000)
        #expect(try exists(opened))
        #expect(try session().leaseMilliseconds == 2_000)
    }

    @Test func `at format level 0, no lease is stored and the leader's default applies`() throws {
        try fleet.keepOriginalLevel()
        try fleet.start("c", on: [1, 2, 3])
        let opened = try session(lease: 2_000)
        #expect(opened.leaseMilliseconds == 30_000)
        let entry = try fleet.servingLeader().server.table.entry(at: LogIndex(opened.id))
        #expect(entry?.readableBytes == EntryHeader.byteCount)
    }
}
