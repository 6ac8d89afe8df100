import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaLog

@Suite struct GapRepairTests: LogScenario {
    let store = makeStore()

    /// Creates a log whose only segment begins at entry 9, and starts a search for missing entries that the snapshot
    /// refers to.
    init() throws {
        try takeSnapshot(appending: 10)
        try writeSegment()
        try takeSnapshot(live: 2)
        try settle()
        try #require(store.fillGaps(of: server))
    }

    @Test func `missing entries are fetched into a new segment`() throws {
        try finish("find gaps", with: .examined([3, 4]))
        #expect(store.fillGaps(of: server) && jobs.isEmpty)
        try writeSegment()
        let current = log.segments
        receiveEntries(entries([3, 4]), first: 3)
        for case .fillGaps(let order, _) in host.jobs.map(\.work) {
            #expect(order.segments == current && order.number == current.nextNumber)
        }
        let new = segment(current.nextNumber, 3...4, of: server.uid, kind: .thinned)
        try finish("fill gaps with 200 bytes", with: .filled([new]))
        #expect(host.events.drain() == ["repaired 2"])
        #expect(log.segments.lookUp(3) == new && !log.work.isWritingSegments)
    }

    @Test func `an entry that is missing within a segment's range leads to a repair of that segment`() throws {
        try finish("find gaps", with: .examined([12]))
        #expect(jobs == ["examine 9...20"])
    }

    @Test(arguments: [false, true])
    func `a search that finds no gap pauses searches for a minute or until a snapshot`(takesSnapshot: Bool) throws {
        try finish("find gaps")
        advance(seconds: 59)
        #expect(!store.fillGaps(of: server) && !log.isRepairing)
        if takesSnapshot { try takeSnapshot(appending: 1) } else { advance(seconds: 1) }
        #expect(store.fillGaps(of: server))
    }

    @Test func `an entry that no member has does not block the repair of the other missing entries`() throws {
        try finish("find gaps", with: .examined([3, 4]))
        receiveEmptyReplies(for: 3)
        receiveEntries(entries([4]), first: 4)
        #expect(host.messages.drain() == ["ask A for [3, 4]", "ask B for [3, 4]", "ask A for [4]"])
        #expect(jobs == ["fill gaps with 100 bytes"])
    }

    @Test func `missing entries are requested in rotation while a member is unreachable`() throws {
        host.membersDown = [memberB]
        try finish("find gaps", with: .examined([3, 4]))
        for index: LogIndex in [3, 4, 3] {
            receiveEmptyReplies(for: index, from: [memberA])
            checkRepairs(after: 1)
        }
        #expect(
            host.messages.drain() == [
                "ask A for [3, 4]", "ask A for [4]", "ask A for [4]", "ask A for [3]", "ask A for [4]",
            ])
    }

    @Test func `a repair of missing entries is abandoned once all members have lacked them for ten seconds`() throws {
        try finish("find gaps", with: .examined([3, 4]))
        for _ in 1...2 {
            receiveEmptyReplies(for: 3)
            receiveEmptyReplies(for: 4)
            #expect(host.messages.drain().first == "ask A for [3, 4]")
            checkRepairs(after: 10)
        }
        #expect(host.events.drain() == ["abandoned missing 4"])
        #expect(!store.fillGaps(of: server))
    }

    @Test func `an intact segment with a gap is not treated as corrupted when its repair restarts`() throws {
        try finish("find gaps", with: .examined([12]))
        try finish("examine 9...20", with: .examined([12]))
        // Add a newer segment that supersedes the last entries of the segment under repair.
        log.work.begin(.flush)
        log.addFlushed([segment(log.reserveSegmentNumbers(), 18...20, of: server.uid, kind: .flushed)], through: 20)
        log.work.end(.flush)
        receiveEntries(entries([12]), first: 12)
        #expect(jobs == ["examine 9...17"])
        #expect(log.repair?.target?.isForGap == true)
    }

    @Test func `a fetched entry is not requested again after all other members have changed`() throws {
        try finish("find gaps", with: .examined([3, 4, 5]))
        receiveEmptyReplies(for: 3)
        receiveEntries(entries([4]), first: 4)
        host.otherMembers = []
        checkRepairs(after: 1)
        host.otherMembers = [memberB]
        checkRepairs(after: 1)
        #expect(host.messages.drain().last == "ask B for [5]")
    }

    @Test func `a repair of gaps writes what it has fetched once that exceeds the limit`() throws {
        try finish("find gaps", with: .examined([3, 4, 5]))
        for index: LogIndex in [3, 4] {
            var bytes = ByteBuffer()
            let body = ByteBuffer(repeating: 7, count: Repair.gapBytesMax / 2 - EntryHeader.byteCount)
            bytes.writeEntry(.command, body, at: index, 1, time: 0)
            receiveEntries(bytes, first: index)
        }
        #expect(jobs == ["fill gaps with \(Repair.gapBytesMax) bytes"])
    }
}
