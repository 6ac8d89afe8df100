import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaLog

@Suite struct SnapshotWritingTests: LogScenario {
    let store = makeStore()

    @Test func `a snapshot replaces the log and the previous snapshot only once its WAL record is durable`() throws {
        try takeSnapshot(appending: 10)
        server.append(10)
        startSnapshot()
        try finish("write snapshot 20")
        #expect(host.records.drain() == ["floor 10", "floor 20"])
        #expect(server.base == 8 && jobs.isEmpty)
        #expect(store.raiseFloor(of: server, to: 20)?.index == 20)
        #expect(server.base == 18 && log.table.firstIndex == 19)
        #expect(jobs == ["remove snapshots [10]"])
    }

    @Test func `the WAL record of an older or unknown snapshot does not change the current snapshot`() throws {
        try takeSnapshot(appending: 10)
        receiveRequest(for: 10)
        try takeSnapshot(appending: 10)
        #expect(store.raiseFloor(of: server, to: 10) == nil)
        #expect(store.raiseFloor(of: server, to: 30) == nil)
    }

    @Test func `a checkpoint is recorded in the WAL only after it has been promoted to a snapshot`() throws {
        server.append(10)
        startSnapshot(.checkpoint)
        try finish("write checkpoint 10")
        #expect(host.records.drain() == [])
        store.promote(try #require(log.snapshots.checkpoints.first), of: server)
        try finish("promote 10")
        #expect(host.records.drain() == ["floor 10"])
        #expect(log.snapshots.checkpoints.isEmpty && jobs.isEmpty)
    }

    @Test func `a failed snapshot terminates the node only after a write error`() throws {
        server.append(10)
        for error in [StorageError(.machine, "cannot encode"), .diskFull, .writeFailed] {
            startSnapshot()
            try fail("write snapshot 10", with: error)
        }
        #expect(host.events.drain() == ["snapshot failed", "snapshot failed"])
        #expect(host.fatalErrors == [.writeFailed] && store.nextWriteRetry != nil)
    }

    @Test func `a corrupt snapshot is not sent until it has been replaced`() throws {
        let file = try takeSnapshot(appending: 10)
        receiveRequest(for: 10)
        server.isAwake = false
        #expect(store.repair(server, after: .corrupt(file)))
        #expect(server.isAwake && log.outgoing[memberA]?.file == nil)
        store.offerSnapshot(of: server, to: memberA)
        #expect(host.messages.drain() == [])
        #expect(receiveRequest(for: 10) == "gone")
        try takeSnapshot()
        #expect(receiveRequest(for: 10) == "accepted")
    }

    @Test func `an unreadable snapshot is still sent, and is replaced at most every 30 seconds`() throws {
        for (seconds, isReplaced) in [(0, true), (29, false), (1, true)] {
            let file = try takeSnapshot(appending: 1)
            advance(seconds: seconds)
            store.repair(server, after: .unreadable(file.path))
            #expect(log.corruptedSnapshots.needsReplacement == isReplaced)
            #expect(receiveRequest(for: file.index) == "accepted")
        }
    }

    @Test func `a corrupt older snapshot is not sent and is not replaced`() throws {
        let old = try takeSnapshot(appending: 10)
        receiveRequest(for: 10)
        try takeSnapshot(appending: 10)
        store.repair(server, after: .corrupt(old))
        #expect(receiveRequest(for: 10) == "gone" && !log.corruptedSnapshots.needsReplacement)
    }
}
