import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests leadership transfers that a client requests while another event also changes the leader.
@Suite struct LeadershipTransferTests {
    private let fleet: KernelFleet
    private let old: Int
    private let server: HostedServer
    private let target: HostedServer
    private let other: HostedServer
    private let client: TestClient

    init() throws {
        fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 500)
        old = try #require(fleet.leader(of: "c"))
        server = try #require(fleet.server("c", on: old))
        target = try #require(fleet.server("c", on: old % 3 + 1))
        other = try #require(fleet.server("c", on: (old + 1) % 3 + 1))
        client = fleet.client(of: fleet[old])
    }

    private func ask(for member: HostedServer) -> UInt64 {
        client.ask(.transferLeadership(server.uid, to: member.creation.id.node, timeoutMilliseconds: 5_000))
    }

    /// Delays frames from the leader to the transfer's target by `time`, or drops them if `time` is `nil`.
    private func delay(by time: Duration?) {
        let (from, to) = (fleet[old], fleet[old % 3 + 1])
        fleet.delay = { $0 === from && $1 === to ? time : .zero }
    }

    @Test func `a transfer fails with notLeader if a member other than the target becomes leader`() throws {
        delay(by: nil)
        let asked = ask(for: target)
        // The target never receives TimeoutNow. Instead, deliver a delayed TimeoutNow to the third member.
        fleet[(old + 1) % 3 + 1].kernel.engine.step(
            other, .message(.timeoutNow(TimeoutNow(term: server.core.term)), from: server.uid))
        #expect(fleet.run(atMost: 400) { client.response(asked) != nil })
        #expect(other.core.role == .leader)
        guard case .error(let error)? = client.response(asked) else {
            Issue.record("no error: \(String(describing: client.response(asked)))")
            return
        }
        // The error names the new leader, so that the client can retry there.
        #expect(error.code == .notLeader && error.leader == other.creation.id)
    }

    @Test func `a client does not get the outcome of an earlier transfer`() throws {
        fleet.kill(fleet[old % 3 + 1])
        #expect(try fleet.add(1, at: old) == 1)
        fleet[old].kernel.transferLeadership(of: server, to: target.uid)
        // The target is down and lacks an entry, so the first transfer times out.
        fleet.run(milliseconds: 1_200)
        #expect(server.core.role == .leader)
        let asked = ask(for: other)
        #expect(fleet.run(atMost: 2_000) { client.response(asked) != nil })
        #expect(client.response(asked) == .done)
        #expect(other.core.role == .leader)
    }

    @Test func `a client's transfer completes even if the leader must halt because it diverged`() throws {
        delay(by: .milliseconds(100))
        let asked = ask(for: target)
        let ids = [target, other, server].map(\.creation.id)
        let difference = MemberDifference(
            cluster: server.creation.clusterName, isOfState: false, first: 1, last: 8,
            groups: [Array(ids.prefix(2)), [ids[2]]], verdict: .majority)
        fleet[old].kernel.engine.markDiverged(server, difference)
        #expect(fleet.run(atMost: 400) { client.response(asked) != nil })
        #expect(client.response(asked) == .done)
        #expect(target.core.role == .leader)
        #expect(fleet.run { server.failure != nil })
    }

    @Test func `a deposed leader does not report a newly added transfer target as unknown`() throws {
        let fleet = try KernelFleet(4)
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 1_000)
        let old = try #require(fleet.server("c", on: 1))
        fleet.delay = { from, to in from === fleet[1] || to === fleet[1] ? nil : .zero }
        try #require(fleet.run { (2...3).contains { fleet.server("c", on: $0)?.core.readyToServe == true } })
        let next = fleet.server("c", on: 2)?.core.role == .leader ? 2 : 3
        _ = try fleet[next].kernel.addMember(to: ClusterName("c"), on: fleet[4].name, role: .voter).get()
        try #require(fleet.run { fleet.server("c", on: next)?.core.committedConfiguration.voters.count == 4 })
        try #require(old.core.role == .leader)
        let answer = fleet.ask(.transferLeadership(old.uid, to: fleet[4].name, timeoutMilliseconds: 1_000), at: 1)
        #expect([.notLeader, .noLeader].contains(answer?.failure?.code), "\(String(describing: answer))")
    }
}
