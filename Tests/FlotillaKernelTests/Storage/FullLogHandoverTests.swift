import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests leadership transfers when a node's write-ahead log has reached its size limit, so that the node cannot accept
/// commands.
@Suite struct FullLogHandoverTests {
    private let fleet: KernelFleet

    init() throws {
        fleet = try KernelFleet(3)
        fleet.run(milliseconds: 50)
        try fleet.start("c", on: [1, 2, 3])
    }

    private func setFull(_ isFull: Bool, _ number: Int) {
        fleet[number].status.limitReached = isFull
        fleet[number].kernel.walCompleted([], status: fleet[number].status)
    }

    @Test func `a leader whose WAL is full transfers leadership once a majority has capacity`() throws {
        let old = try #require(fleet.leader(of: "c"))
        // Fill the write-ahead log of a follower too. A majority has capacity only after that follower recovers.
        let other = old % 3 + 1
        setFull(true, old)
        setFull(true, other)
        fleet.run(milliseconds: 3_000)
        #expect(fleet.leader(of: "c") == old, "nobody could commit without it")
        setFull(false, other)
        #expect(fleet.run { fleet.leader(of: "c").map { $0 != old } ?? false })
        let leader = try #require(fleet.leader(of: "c"))
        #expect(try fleet.add(5, at: leader) == 5)
        #expect(fleet[old].events.contains { if case .engine(.outOfRoom) = $0 { true } else { false } })
        setFull(false, old)
        #expect(fleet.run { fleet[old].events.contains { if case .engine(.roomAgain) = $0 { true } else { false } } })
    }

    /// A member that recently reported a lack of capacity may still have a full disk, and may have free memory only
    /// because it is not leader.
    @Test func `a leader whose WAL is full does not transfer to a member that was recently full`() throws {
        let first = try #require(fleet.leader(of: "c"))
        let target = try #require(fleet.server("c", on: 3))
        if first != 3 {
            let server = try #require(fleet.server("c", on: first))
            fleet[first].kernel.transferLeadership(of: server, to: target.uid)
        }
        #expect(fleet.run { fleet.leader(of: "c") == 3 })
        setFull(true, 3)
        #expect(fleet.run { fleet.leader(of: "c").map { $0 != 3 } ?? false })
        let second = try #require(fleet.leader(of: "c"))
        setFull(false, 3)
        fleet.run(milliseconds: 2_000)
        setFull(true, second)
        #expect(fleet.run { fleet.leader(of: "c").map { $0 != second } ?? false })
        #expect(fleet.leader(of: "c") == 3 - second, "node 3 was full")
    }

    @Test func `a leader whose WAL is full delays its transfer if all other members were recently full`() throws {
        let old = try #require(fleet.leader(of: "c"))
        let others = (1...3).filter { $0 != old }
        for number in others { setFull(true, number) }
        fleet.run(milliseconds: 2_000)
        for number in others { setFull(false, number) }
        setFull(true, old)
        fleet.run(milliseconds: 4_000)
        #expect(fleet.leader(of: "c") == old)
        #expect(fleet.run { fleet.leader(of: "c").map { $0 != old } ?? false })
    }

    @Test func `a failed leadership transfer from a node with a full WAL is retried within seconds`() throws {
        let old = try #require(fleet.leader(of: "c"))
        let server = try #require(fleet.server("c", on: old))
        // Stall the followers' disks, so that neither follower can store the last entry and become leader.
        let others = fleet.nodes.filter { $0 !== fleet[old] }
        for node in others { node.hasPromptDisk = false }
        _ = fleet.client(of: fleet[old]).add(1, to: server.uid)
        setFull(true, old)
        try #require(
            fleet.run {
                !server.handover.isDue(.noRoom, in: server.core.term, at: fleet.now)
                    && server.core.transferTarget == nil
            } && server.core.role == .leader)
        for node in others {
            node.hasPromptDisk = true
            fleet.sync(node)
        }
        #expect(fleet.run(atMost: 10_000) { fleet.leader(of: "c").map { $0 != old } ?? false })
    }

    @Test func `a cluster elects a leader even if the WAL of every member is full`() throws {
        for number in 1...3 { setFull(true, number) }
        fleet.run(milliseconds: 2_000)
        fleet.kill(fleet[try #require(fleet.leader(of: "c"))])
        #expect(fleet.run(atMost: 15_000) { fleet.leader(of: "c") != nil })
    }

    @Test func `electing a member whose WAL is full does not cause repeated leadership transfers`() throws {
        let first = try #require(fleet.leader(of: "c"))
        setFull(true, first)
        #expect(fleet.run { fleet.leader(of: "c").map { $0 != first } ?? false })
        let server = try #require(fleet.server("c", on: first))
        let term = server.core.term
        // Trigger an election on the member, as a client could, although its node has no capacity.
        fleet[first].kernel.triggerElection(of: server)
        fleet.run(milliseconds: 20_000)
        #expect(server.core.term.rawValue <= term.rawValue + 2)
    }
}
