import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaLog

@Suite struct SnapshotInstallationTests: LogScenario {
    let store = makeStore()

    @Test func `an installed snapshot replaces the log, and adds the log entries that it refers to`() throws {
        try writeSegment()
        try receiveSnapshot(20)
        let live = segment(log.segments.nextNumber, 15...15, of: server.uid, kind: .installed(index: 20, term: 1))
        try finish(
            "commit 20", with: .committed(snapshotFile(20, of: server.uid, live: 1), snapshotMetadata(20), [live]))
        #expect(host.events.drain() == ["receiving 20", "transfer committed"])
        try installSnapshot()
        #expect(host.records.drain() == ["truncated from 21", "floor 20"])
        #expect(log.segments.lookUp(5) == nil && log.segments.lookUp(15) == live)
        #expect(log.flushed == 20 && !log.work.isWritingSegments && !log.isTransferring)
    }

    @Test func `entries that an installed snapshot covers need no flush`() throws {
        server.append(3, committing: false)
        try receiveSnapshot(2)
        try finish("commit 2")
        try installSnapshot()
        #expect(log.flushed == 2 && log.table.firstIndex == 3)
    }

    @Test func `snapshot offers and chunks are ignored while a received snapshot is committed and installed`() throws {
        try receiveSnapshot(20)
        receiveOffer(20, from: memberB)
        receiveOffer(30)
        receiveChunk(of: 20, at: 0, content: .gone)
        try finish("commit 20")
        receiveOffer(30)
        receiveChunk(of: 20, at: 0)
        #expect(host.messages.drain() == ["ask A for 20 at 0"])
        #expect(jobs == [])
    }

    @Test func `receiving a snapshot first flushes all entries, and its commit waits for that flush`() throws {
        server.append(5)
        server.durable = 4
        receiveOffer(20)
        #expect(log.incoming == nil)
        server.durable = 5
        try receiveSnapshot(20)
        #expect(jobs == ["flush 1...5"])
        try finish("flush 1...5")
        #expect(jobs == ["commit 20"])
    }

    @Test(arguments: [false, true])
    func `a received snapshot waits for a local one, and is dropped if the log catches up`(catchesUp: Bool) throws {
        server.append(1)
        startSnapshot()
        try receiveSnapshot(20)
        if catchesUp { server.append(19) }
        try finish("write snapshot 1")
        #expect(jobs == [catchesUp ? "abandon" : "commit 20"])
    }

    @Test(arguments: [false, true])
    func `a received snapshot waits for a running restore and for its term to be durable`(isRestoring: Bool) throws {
        if isRestoring { server.isRestoring = true } else { server.durableTerm = 0 }
        try receiveSnapshot(20)
        checkTransfers(after: 60)
        #expect(jobs == [])
        (server.isRestoring, server.durableTerm) = (false, 1)
        checkTransfers(after: 0)
        #expect(jobs == ["commit 20"])
    }

    @Test func `a received snapshot that waits for a blocked WAL is abandoned so that a flush can run`() throws {
        server.append(2)
        server.durableTerm = 0
        host.isWALBlocked = true
        try receiveSnapshot(20)
        checkTransfers(after: 4)
        #expect(jobs == [])
        checkTransfers(after: 1)
        #expect(jobs == ["abandon", "flush 1...2"])
    }

    @Test func `a failed commit of a received snapshot deletes its files and allows flushes again`() throws {
        try receiveSnapshot(20)
        try fail("commit 20", with: .diskFull)
        startFlush()
        #expect(jobs == ["abandon", "flush 1...10"])
    }

    @Test func `a snapshot offer is ignored while a running flush leaves many entries in memory`() {
        startFlush()
        server.append(5)
        receiveOffer(20)
        #expect(log.incoming == nil)
    }

    @Test func `an older snapshot is not offered after a received snapshot has been installed`() throws {
        try takeSnapshot(appending: 10)
        try receiveSnapshot(20)
        try settle()
        try installSnapshot()
        store.offerSnapshot(of: server, to: memberB)
        #expect(host.messages.drain() == [])
    }

    @Test func `resetting the log for an installed snapshot discards the flushed entries after the snapshot`() throws {
        try writeSegment(committing: false)
        try receiveSnapshot(5)
        try settle()
        store.install(snapshotFile(5, of: server.uid), for: server) { store.reset(server, after: 5) }
        #expect(log.flushed == 5)
    }
}
