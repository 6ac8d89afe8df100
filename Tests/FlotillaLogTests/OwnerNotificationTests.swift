import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaLog

@Suite struct OwnerNotificationTests: LogScenario {
    let store = makeStore()

    init() throws {
        try writeSegment()
        try takeSnapshot()
        try settle()
    }

    private func notifies(_ change: () -> Void) -> Bool {
        server.hasChanged = false
        change()
        return server.hasChanged
    }

    @Test func `repairs, snapshots, readers and transfers all notify the owner of the log`() throws {
        let file = try #require(log.floor)
        #expect(notifies { store.repair(server, after: .corrupt(file)) })
        #expect(notifies { startSnapshot() })
        #expect(notifies { store.limitTail(of: server, toAfter: 5) })
        #expect(notifies { store.holdLog(of: server, from: 9, for: 1) { _ in true } })
        #expect(notifies { store.offerSnapshot(of: server, to: memberA) })
        try findCorruption(at: [3])
        #expect(notifies { checkRepairs(after: 1) })
        #expect(notifies { store.repair(server, segment: 2) })
        #expect(notifies { receiveOffer(20) })
    }

    @Test func `periodic checks of an idle log do not notify the owner`() {
        #expect(!notifies { store.startWaitingJobs(of: server) })
        #expect(!notifies { checkTransfers(after: 1) })
        #expect(!notifies { retryJobs(after: 1) })
    }

    @Test func `a change of a single property notifies the owner`() throws {
        let file = try #require(log.floor)
        #expect(notifies { _ = log.reserveSegmentNumbers() })
        #expect(notifies { log.addWritten(file) })
        #expect(notifies { log.raiseFloor(to: file) })
        #expect(notifies { log.markCarried(through: 1) })
        #expect(notifies { log.compaction.request() })
        #expect(notifies { log.failedRemovals.add(ObsoleteFiles(segments: [1])) })
        #expect(notifies { log.repair = nil })
        #expect(notifies { log.offersIgnoredUntil = host.now })
        #expect(notifies { store.trackHold(of: server) })
        try receiveSnapshot(20)
        try settle()
        #expect(notifies { log.markInstalled(snapshotFile(20, of: server.uid)) })
    }
}
