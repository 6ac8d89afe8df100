import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaLog

@Suite struct UnavailableEntryTests: LogScenario {
    let store = makeStore()

    init() throws { try writeSegment() }

    /// Starts a repair of the entry at `index`, and makes all members reply for ten seconds that they lack the entry.
    private func exhaustRepair(of index: LogIndex) throws {
        try findCorruption(at: [index])
        try settle()
        for seconds in [0, 9, 1] {
            #expect(host.events.drain() == [])
            checkRepairs(after: seconds)
            receiveEmptyReplies(for: index)
        }
    }

    @Test(arguments: [false, true])
    func `an unrepairable entry leads to a snapshot, or else to replacing the member`(canSnapshot: Bool) throws {
        server.canSnapshot = canSnapshot
        try exhaustRepair(of: 3)
        #expect(host.events.drain() == [canSnapshot ? "abandoned damaged 3" : "abandoned damaged 3, needs replacement"])
        #expect(server.wantsSnapshot == canSnapshot && log.repairBacklog.lostIndexes.contains(3) == canSnapshot)
        #expect(!log.isRepairing)
    }

    @Test func `a member that has not applied an unrepairable entry must be replaced`() throws {
        server.applied = 2
        try exhaustRepair(of: 3)
        #expect(host.events.drain() == ["abandoned damaged 3, needs replacement"])
    }

    @Test func `an unrepairable entry that the snapshot covers is compacted, and the repair restarts`() throws {
        try takeSnapshot()
        try settle()
        try exhaustRepair(of: 9)
        #expect(server.base == 9)
        #expect(jobs == ["examine 1...10"])
    }

    @Test func `a repair is not abandoned while a member is unreachable`() throws {
        host.membersDown = [memberA]
        try findCorruption(at: [3])
        for _ in 1...3 {
            receiveEmptyReplies(for: 3, from: [memberB])
            #expect(host.messages.drain() == ["ask B for [3]"])
            checkRepairs(after: 60)
        }
        host.membersDown = []
        receiveEmptyReplies(for: 3, from: [memberB])
        #expect(host.messages.drain() == ["ask B for [3]", "ask A for [3]"])
    }

    @Test func `an unrepairable entry triggers no snapshot if the state is unchanged since the last snapshot`() throws {
        try takeSnapshot(live: 1)
        try settle()
        try exhaustRepair(of: 3)
        #expect(host.events.drain() == ["abandoned damaged 3"])
        #expect(!server.wantsSnapshot)
    }

    @Test func `receiving an entry restarts the timeout after which a repair is abandoned`() throws {
        try findCorruption(at: [3, 4])
        receiveEmptyReplies(for: 3)
        checkRepairs(after: 10)
        receiveEntries(entries([3]), first: 3)
        receiveEmptyReplies(for: 4)
        #expect(log.isRepairing)
    }

    @Test func `a queued repair starts only when the running repair has been abandoned`() throws {
        try writeSegment()
        try findCorruption(at: [3])
        receiveEmptyReplies(for: 3)
        store.repair(server, segment: try #require(log.segments.lookUp(11)).number)
        checkRepairs(after: 10)
        #expect(jobs == [])
        receiveEmptyReplies(for: 3)
        #expect(jobs == ["examine 11...20"])
    }
}
