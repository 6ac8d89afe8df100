import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaLog

@Suite struct StopAndRestartTests: LogScenario {
    let store = makeStore()

    @Test func `a flush that is running when a member stops completes in the stopped member's log`() throws {
        try writeSegment()
        startFlush()
        replaceServer(isStarting: false)
        try finish("flush 11...20")
        #expect(log.flushed == 20 && log.segments.segments.count == 2)
    }

    @Test func `stopping a member ends its snapshot transfers, readers, repairs and disk usage checks`() throws {
        try writeSegment()
        try takeSnapshot()
        receiveRequest(for: 10)
        try settle()
        try findCorruption(at: [3])
        store.repair(server, segment: 2)
        receiveOffer(20)
        _ = store.holdSnapshot(snapshotName(10), of: server, for: 1)
        store.checkDiskUse(of: server) { true }
        replaceServer(isStarting: false)
        #expect(host.events.drain().last == "transfer cancelled")
        #expect(!log.isTransferring && !log.reclaiming.isInRound && log.repairBacklog.waiting == nil)
        #expect(store.repairingServers.isEmpty)
        #expect(jobs == ["abandon"])
    }

    @Test func `a stopped member remembers corrupted snapshots, failed deletions and declined offers`() throws {
        try takeSnapshot(appending: 10)
        store.repair(server, after: .corrupt(try takeSnapshot(appending: 10)))
        try fail("remove snapshots [10]", with: .diskFull)
        try receiveSnapshot(30)
        try fail("commit 30", with: .diskFull)
        replaceServer(isStarting: false)
        retryJobs(after: 1)
        #expect(jobs == ["abandon", "remove snapshots [10]"])
        #expect(log.corruptedSnapshots.needsReplacement && log.offersIgnoredUntil != nil)
    }

    @Test(arguments: [false, true])
    func `starting a member requests a major compaction, but stopping it does not`(isStarting: Bool) throws {
        try writeSegment()
        try takeSnapshot()
        try settle()
        replaceServer(isStarting: isStarting)
        store.startWaitingJobs(of: server)
        #expect(jobs == (isStarting ? ["major compaction"] : []))
    }

    @Test func `the replaced object of a stopped member starts no jobs`() throws {
        let old = server
        try writeSegment()
        store.holdLog(of: old, from: 1, for: 1) { _ in true }
        try takeSnapshot(appending: 5)
        try settle()
        replaceServer(isStarting: false)
        advance(seconds: 120)
        store.checkLogHolds()
        store.flush(old, through: 15)
        #expect(jobs == [])
    }

    @Test func `the failed job of a removed member is ignored`() throws {
        startFlush()
        host.servers = []
        try fail("flush 1...10", with: .writeFailed)
        #expect(host.fatalErrors == [])
        #expect(host.records.drain() == [])
    }

    @Test func `a chunk write delays stopping a member, but a flush does not`() {
        server.append(5)
        receiveOffer(20)
        receiveChunk(of: 20, at: 0)
        #expect(host.jobs.map(\.token.blocksStopping) == [false, true])
    }

    @Test func `stopping a member without a snapshot transfer reports no failed transfer`() {
        replaceServer(isStarting: false)
        #expect(host.events.drain() == [])
    }
}
