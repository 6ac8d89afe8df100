import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaLog

@Suite struct SegmentRepairTests: LogScenario {
    let store = makeStore()

    init() throws { try writeSegment() }

    @Test func `a corrupted segment is examined, rewritten with entries from other members, and deleted`() throws {
        try findCorruption(at: [3, 4, 7])
        receiveEntries(entries([3, 4]), first: 3)
        receiveEntries(entries([7]), first: 7)
        #expect(host.messages.drain() == ["ask A for [3, 4, 7]", "ask A for [7]"])
        try finish("repair 1...10 with 300 bytes")
        try finish("remove segments [1]")
        #expect(host.events.drain() == ["repair started", "repaired 3"])
        #expect(host.steps.drain() == ["entriesFetched"])
        #expect(!log.isRepairing && !log.work.isWritingSegments && store.repairingServers.isEmpty)
    }

    @Test func `no repair starts for a foreign file, for uncommitted entries or without other members`() throws {
        for error in [StorageError.invalidData, .unreadable("data"), .corrupt(segment: 1, of: stranger)] {
            #expect(!store.repair(server, after: error))
        }
        try writeSegment(committing: false)
        #expect(store.repair(server, segment: try #require(log.segments.lookUp(11)).number))
        host.otherMembers = []
        #expect(!store.repair(server, segment: 1))
        #expect(jobs == [])
    }

    @Test func `a repair's examination and rewrite of a segment wait for running flushes`() throws {
        startFlush()
        store.repair(server, segment: 1)
        try finish("flush 11...20")
        try finish("examine 1...10", with: .examined([3]))
        startFlush()
        receiveEntries(entries([3]), first: 3)
        #expect(jobs == ["flush 21...30"])
        try finish("flush 21...30")
        #expect(jobs == ["repair 1...10 with 100 bytes"])
    }

    @Test func `a corrupted, truncated or wrong reply to a repair request is treated as empty`() throws {
        var (corrupt, truncated) = (entries([3, 4]), entries([3, 4]))
        corrupt.setInteger(UInt8.max, at: 199)
        truncated.moveWriterIndex(to: 120)
        for bytes in [corrupt, truncated, entries([4]), entries([3], term: 2), entries([3, 4, 5])] {
            let node = try Self()
            try node.findCorruption(at: [3, 4])
            node.receiveEntries(bytes, first: 3)
            #expect(node.host.messages.drain() == ["ask A for [3, 4]", "ask B for [3, 4]"])
        }
    }

    @Test func `a repair ignores unrequested and duplicate replies in every phase`() throws {
        receiveEntries(entries([3]), first: 3)
        store.repair(server, segment: 1)
        receiveEntries(entries([3]), first: 3)
        try finish("examine 1...10", with: .examined([3]))
        receiveEntries(entries([3]), first: 3, from: stranger)
        receiveEntries(entries([4]), first: 4)
        receiveEmptyReplies(for: 3, from: [memberB])
        #expect(jobs == [])
        for _ in 1...2 { receiveEntries(entries([3]), first: 3) }
        checkRepairs(after: 1)
        #expect(host.messages.drain() == ["ask A for [3]"])
        #expect(jobs == ["repair 1...10 with 100 bytes"])
    }

    @Test func `a repair asks another member after a second, and still accepts a late reply`() throws {
        try findCorruption(at: [3])
        checkRepairs(after: 0)
        #expect(host.messages.drain() == ["ask A for [3]"])
        checkRepairs(after: 1)
        #expect(host.messages.drain() == ["ask B for [3]"])
        receiveEntries(entries([3]), first: 3, from: memberA)
        #expect(jobs == ["repair 1...10 with 100 bytes"])
    }

    @Test func `a repair that receives no replies alternates with a queued repair`() throws {
        try writeSegment()
        try findCorruption(at: [3])
        store.repair(server, segment: try #require(log.segments.lookUp(11)).number)
        store.repair(server, segment: 1)
        checkRepairs(after: 1)
        try finish("examine 11...20")
        try finish("repair 11...20 with 0 bytes", with: .repaired(nil))
        #expect(jobs == ["examine 1...10"])
    }

    @Test func `a repair does not rewrite a segment that a compaction has deleted`() throws {
        try findCorruption(at: [3])
        try takeSnapshot(appending: 10)
        var outcome = CompactionOutcome()
        outcome.needless = [1]
        try finish("minor compaction", with: .compacted(outcome))
        try settle()
        receiveEntries(entries([3]), first: 3)
        #expect(jobs.isEmpty && !log.isRepairing)
    }

    @Test func `a failed repair job abandons the repair, and only a write error terminates the node`() throws {
        let file = try takeSnapshot()
        try settle()
        for error in [StorageError.diskFull, .unreadable(file.path), .writeFailed] {
            try findCorruption(at: [])
            try fail("repair 1...10 with 0 bytes", with: error)
        }
        #expect(host.fatalErrors == [.writeFailed] && log.corruptedSnapshots.needsReplacement)
    }

    @Test func `a truncation before a repair does not cause WAL files to be retained during the repair`() throws {
        store.holdLog(of: server, from: 1, for: 1) { _ in true }
        try takeSnapshot(appending: 5)
        try settle()
        server.append(2, committing: false)
        truncate(from: 16)
        store.repair(server, segment: 1)
        #expect(jobs == ["examine 1...10"])
        #expect(log.covered == 15)
    }

    @Test func `a reply is appended in place, without a copy of the entries that were fetched before`() throws {
        let indexes = (1...10).map { LogIndex(UInt64($0)) }
        try findCorruption(at: indexes)
        var addresses: Set<UnsafeRawPointer?> = []
        // The buffer grows to 1,024 bytes with the sixth entry.
        for index in indexes.dropLast() {
            receiveEntries(entries([index]), first: index)
            if index >= 6 { addresses.insert(log.repair?.entries.withUnsafeReadableBytes(\.baseAddress)) }
        }
        #expect(addresses.count == 1 && log.repair?.fetchedBytes == 900)
    }
}
