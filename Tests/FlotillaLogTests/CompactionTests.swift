import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaLog

@Suite struct CompactionTests: LogScenario {
    let store = makeStore()

    /// Writes a segment and a snapshot, and leaves the resulting compaction running.
    init() throws {
        try writeSegment()
        try takeSnapshot(live: 1)
        _ = host.events.drain()
    }

    private func outcome(
        removing needless: [UInt64] = [], written: [Segment] = [], isUnfinished: Bool = false
    ) -> StorageOutcome.Value {
        var outcome = CompactionOutcome()
        (outcome.needless, outcome.written, outcome.isUnfinished) = (needless, written, isUnfinished)
        return .compacted(outcome)
    }

    @Test func `compaction keeps the last entries that the snapshot covers, for lagging followers`() {
        #expect(server.base == 8)
        #expect(compactionOrder?.through == 8 && compactionOrder?.isThorough == false)
    }

    @Test func `with low disk space, fewer entries are retained and the size of a compaction is limited`() throws {
        try settle()
        host.isDiskTight = true
        try takeSnapshot()
        #expect(server.base == 10)
        #expect(compactionOrder?.maxBytes == 2_000 && compactionOrder?.isThorough == true)
    }

    @Test func `every third compaction is major`() throws {
        for kind in ["minor", "minor", "major", "minor", "minor", "major"] {
            try finish("\(kind) compaction")
            try takeSnapshot(appending: 1)
        }
    }

    @Test func `a running compaction retains the snapshot that it reads, and delays the next compaction`() throws {
        try takeSnapshot(appending: 10)
        #expect(jobs == ["minor compaction"])
        try finish("minor compaction")
        #expect(jobs == ["remove snapshots [10]", "minor compaction"])
    }

    @Test func `flushes wait until the replaced segments have been deleted`() throws {
        let new = segment(
            try #require(compactionOrder).segments.nextNumber, 8...10, of: server.uid, kind: .compacted(replaces: 1...1)
        )
        try finish("minor compaction", with: outcome(removing: [1], written: [new]))
        #expect(log.segments.segments == [new])
        #expect(host.events.drain() == ["compacted 1 into 1"])
        server.append(10)
        closeWALFile(1)
        #expect(jobs == ["remove segments [1]"])
        try finish("remove segments [1]")
        #expect(jobs == ["flush 11...20"])
    }

    @Test func `an unfinished major compaction continues after a pause`() throws {
        store.reclaim(server, through: 10)
        try finish("minor compaction")
        try finish("major compaction", with: outcome(isUnfinished: true))
        try takeSnapshot()
        try finish("minor compaction")
        #expect(jobs == [])
        retryJobs(after: 1)
        #expect(jobs == ["major compaction"])
    }

    @Test func `a compaction on a full disk is reported and retried`() throws {
        try fail("minor compaction", with: .diskFull)
        #expect(host.events.drain() == ["compacted 0 into 0", "compaction lacks space"])
        retryJobs(after: 1)
        #expect(jobs == ["minor compaction"])
    }

    @Test func `the retry delay doubles while compactions keep failing to read a file`() throws {
        for pause in [1, 2, 4, 8] {
            try fail(try #require(jobs.first), with: .unreadable("data"))
            #expect(host.events.drain() == ["compacted 0 into 0", "read failed"])
            retryJobs(after: pause - 1)
            #expect(jobs == [])
            retryJobs(after: 1)
        }
        #expect(host.fatalErrors == [])
    }

    @Test func `a corrupted segment that a compaction finds is repaired, and verified by the next compaction`() throws {
        try fail("minor compaction", with: .corrupt(segment: 1, of: server.uid))
        try finish("examine 1...10", with: .examined([3]))
        retryJobs(after: 1)
        #expect(compactionOrder?.suspect == 1)
    }

    @Test func `file deletions that fail on a full disk are retried`() throws {
        try takeSnapshot(appending: 10)
        try finish("minor compaction", with: outcome(removing: [1]))
        try fail("remove segments [1]", with: .diskFull)
        try fail("remove snapshots [10]", with: .diskFull)
        #expect(jobs == [])
        retryJobs(after: 1)
        #expect(jobs == ["remove segments [1]", "remove snapshots [10]"])
    }

    @Test(arguments: [false, true])
    func `a write error in a compaction or a file deletion terminates the node`(isRemoval: Bool) throws {
        if isRemoval { try finish("minor compaction", with: outcome(removing: [1])) }
        try fail(isRemoval ? "remove segments [1]" : "minor compaction", with: .writeFailed)
        #expect(host.fatalErrors == [.writeFailed])
    }

    @Test func `a major compaction that keeps entries for a reader is followed by another major compaction`() throws {
        try settle()
        store.holdLog(of: server, from: 9, for: 1) { _ in true }
        store.reclaim(server, through: 10)
        try finish("major compaction")
        try takeSnapshot()
        store.checkLogHolds()
        #expect(jobs == ["major compaction"])
        #expect(store.holdingServers.count == 1)
    }

    @Test func `a successful major compaction resets the retry delay`() throws {
        try fail("minor compaction", with: .unreadable("data"))
        retryJobs(after: 1)
        store.reclaim(server, through: 10)
        try settle()
        try takeSnapshot()
        try fail("minor compaction", with: .unreadable("data"))
        retryJobs(after: 1)
        #expect(jobs == ["minor compaction"])
    }
}
