import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaLog

@Suite struct FlushingTests: LogScenario {
    let store = makeStore()

    @Test func `entries are removed from memory only after their flush has finished`() throws {
        startFlush()
        #expect(log.table.byteCount == 1_000)
        try finish("flush 1...10")
        #expect(log.flushed == 10 && log.table.isEmpty && server.isAwake)
        #expect(log.segments.lookUp(10)?.number == 1)
        #expect(host.events.drain() == ["flushed"])
    }

    @Test func `a flush includes only durable entries, and stops before the entry that deletes the cluster`() throws {
        server.append(10)
        server.durable = 4
        server.clusterEnd = 8
        store.flush(server, through: 10)
        try finish("flush 1...4")
        store.flush(server, through: 10)
        #expect(jobs == [])
        server.durable = 10
        store.flush(server, through: 10)
        #expect(jobs == ["flush 5...7"])
    }

    @Test func `a second flush waits for the first flush`() throws {
        startFlush()
        startFlush()
        closeWALFile(1)
        #expect(jobs == ["flush 1...10"])
        try finish("flush 1...10")
        #expect(jobs == ["flush 11...20"])
    }

    @Test func `entries that are truncated during a flush do not count as flushed`() throws {
        startFlush(committing: false)
        truncate(from: 5)
        server.append(6, committing: false)
        truncate(from: 8)
        try finish("flush 1...10")
        #expect(log.flushed == 4 && log.segments.lookUp(5) == nil)
        #expect(host.records.drain() == ["truncated from 5", "truncated from 8"])
        try writeSegment()
        #expect(log.flushed == 17)
    }

    @Test func `a snapshot does not avoid the flush that must supersede truncated entries in a segment`() throws {
        try writeSegment(committing: false)
        truncate(from: 5)
        try takeSnapshot(appending: 2)
        #expect(log.covered == 4)
        try settle()
        closeWALFile(1)
        host.isWALAtLimit = true
        store.enforceLogFileLimit()
        #expect(jobs == ["flush 5...6"])
    }

    @Test(arguments: [false, true])
    func `a flush omits obsolete entries unless a snapshot is being sent`(isSending: Bool) throws {
        try takeSnapshot(appending: 10, live: 1)
        if isSending { receiveRequest(for: 10) }
        store.flush(server, through: 10)
        #expect(jobs.last == (isSending ? "flush 1...10" : "thin 1...8, flush 9...10"))
    }

    @Test func `a flush is postponed if the member will soon take a snapshot`() throws {
        server.append(10)
        server.bytesToSnapshot = 1_000
        closeWALFile(1)
        #expect(jobs == [])
        try takeSnapshot(live: 1)
        #expect(jobs == ["thin 1...8"])
        #expect(log.work.snapshotInUse == log.floor)
    }

    @Test func `a flush reports a snapshot that it could not read`() throws {
        let file = try takeSnapshot(appending: 10, live: 1)
        store.flush(server, through: 8)
        try finish("thin 1...8", with: .flushed([], unread: .corrupt(file)))
        #expect(host.events.drain() == ["snapshot written", "read failed", "flushed"])
        #expect(log.corruptedSnapshots.needsReplacement)
    }

    @Test func `a flush on a full disk is retried after a second`() throws {
        server.append(10)
        closeWALFile(1)
        try fail("flush 1...10", with: .diskFull)
        retryJobs(after: 0)
        #expect(jobs.isEmpty && host.fatalErrors.isEmpty && log.flushed == 0)
        retryJobs(after: 1)
        try finish("flush 1...10")
        #expect(log.segments.lookUp(1)?.number != 1)
        #expect(store.nextWriteRetry == nil)
    }

    @Test func `a write error in a flush terminates the node`() throws {
        startFlush()
        try fail("flush 1...10", with: .writeFailed)
        #expect(host.fatalErrors == [.writeFailed])
    }
}
