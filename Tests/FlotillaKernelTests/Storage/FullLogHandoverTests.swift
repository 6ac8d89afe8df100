import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaKernel

/// Nodes without room for commands.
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

    @Test func `a leader without room hands over to a member with room`() throws {
        let old = try #require(fleet.leader(of: "c"))
        // One of the others is full as well. When it has room again, so does a majority.
        let other = old % 3 + 1
        setFull(true, old)
        setFull(true, other)
        fleet.run(milliseconds: 3_000)
        #expect(fleet.leader(of: "c") == old, "nobody could commit without it")
        setFull(false, other)
        #expect(fleet.run { fleet.leader(of: "c").map { $0 != old } ?? false })
        let leader = try #require(fleet.leader(of: "c"))
        #expect(try fleet.add(5, at: leader) == 5)
        #expect(fleet[old].events.contains { if case .outOfRoom = $0 { true } else { false } })
        setFull(false, old)
        #expect(fleet.run { fleet[old].events.contains { if case .roomAgain = $0 { true } else { false } } })
    }

    /// Its disk may still be full, and only its memory have room while it does not lead.
    @Test func `a leader without room hands over to no member that was full a moment ago`() throws {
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

    @Test func `a leader waits for room of its own if all others were full a moment ago`() throws {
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

    @Test func `a handover that has failed is tried again after seconds`() throws {
        let old = try #require(fleet.leader(of: "c"))
        let server = try #require(fleet.server("c", on: old))
        // The others can't write the last entry, so neither is ready to take over.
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

    @Test func `if all members are full, one of them leads all the same`() throws {
        for number in 1...3 { setFull(true, number) }
        fleet.run(milliseconds: 2_000)
        fleet.kill(fleet[try #require(fleet.leader(of: "c"))])
        #expect(fleet.run(atMost: 15_000) { fleet.leader(of: "c") != nil })
    }

    @Test func `a full leader does not hand over again and again`() throws {
        let first = try #require(fleet.leader(of: "c"))
        setFull(true, first)
        #expect(fleet.run { fleet.leader(of: "c").map { $0 != first } ?? false })
        let server = try #require(fleet.server("c", on: first))
        let term = server.core.term
        // A client makes the server campaign although it is full.
        fleet[first].kernel.triggerElection(of: server)
        fleet.run(milliseconds: 20_000)
        #expect(server.core.term.rawValue <= term.rawValue + 2)
    }
}
