import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaLog

@Suite struct SnapshotOfferTests: LogScenario {
    let store = makeStore()

    private func offer() { store.offerSnapshot(of: server, to: memberA) }

    @Test func `a snapshot offer waits for the flush of its entries, even if a newer snapshot is taken`() throws {
        try takeSnapshot(appending: 10, live: 1)
        offer()
        try takeSnapshot(appending: 10, live: 1)
        #expect(host.messages.drain() == [])
        try finish("flush 1...10")
        #expect(host.steps.drain() == ["probe A"])
        offer()
        #expect(host.messages.drain() == ["offer 10 to A"])
    }

    @Test func `a snapshot that refers to no entries replaces an offer that is waiting for a flush`() throws {
        try takeSnapshot(appending: 10, live: 1)
        offer()
        try takeSnapshot(appending: 10)
        #expect(host.steps.drain() == ["probe A"])
        offer()
        #expect(host.messages.drain() == ["offer 20 to A"])
    }

    @Test func `the newest snapshot replaces an offer whose flush fails on a full disk`() throws {
        try takeSnapshot(appending: 10, live: 1)
        offer()
        try takeSnapshot(appending: 10, live: 1)
        try fail("flush 1...10", with: .diskFull)
        retryJobs(after: 1)
        #expect(jobs == ["remove snapshots [10]", "flush 1...20"])
    }

    @Test(arguments: [false, true])
    func `the log is not retained for a snapshot offer that is ignored or declined`(isDeclined: Bool) throws {
        try takeSnapshot(appending: 10)
        offer()
        if isDeclined {
            receiveRequest(for: 10)
            #expect(receiveRequest(for: 0) == "member lacks space")
        }
        advance(seconds: 1)
        try takeSnapshot(appending: 10)
        offer()
        #expect(host.messages.drain() == ["offer 10 to A", "offer 20 to A"])
    }

    @Test(arguments: ["caught up", "down", "deposed", "timeout"])
    func `the log is retained for a member that may still be restoring its snapshot`(end: String) throws {
        try takeSnapshot(appending: 10)
        receiveRequest(for: 10)
        try takeSnapshot(appending: 10)
        try settle()
        checkTransfers(after: 3)
        checkTransfers(after: 2)
        #expect(host.steps.drain() == ["probe A"])
        #expect(server.base == 10)
        switch end {
        case "caught up": host.followerMatch = 20
        case "down": host.membersDown = [memberA]
        case "deposed": server.isLeader = false
        default: advance(seconds: 594)
        }
        checkTransfers(after: 1)
        checkTransfers(after: 0)
        #expect(server.base == 18 && !log.isTransferring)
        #expect(jobs == ["remove snapshots [10]"])
    }
}
