import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaLog

@Suite struct SnapshotReceivingTests: LogScenario {
    let store = makeStore()

    /// Starts receiving a snapshot, so that each test begins with a transfer that is waiting for its first chunk.
    init() { receiveOffer(20) }

    @Test func `each chunk is requested after the previous chunk has been written`() throws {
        for offset: UInt64 in [0, 100, 200] {
            receiveChunk(of: 20, at: offset)
            #expect(host.messages.drain() == ["ask A for 20 at \(offset)"])
            try finish("write 20 at \(offset)")
        }
        #expect(jobs == ["commit 20"])
        #expect(host.events.drain() == ["receiving 20", "chunk written", "chunk written"])
    }

    @Test func `chunks that arrive during a write are written in order, and duplicates are dropped`() throws {
        for offset: UInt64 in [0, 0, 100, 100, 200, 200] { receiveChunk(of: 20, at: offset) }
        for offset in [0, 100, 200] { try finish("write 20 at \(offset)") }
        #expect(jobs == ["commit 20"])
    }

    @Test func `chunks that arrive during a write are dropped when their buffer is full`() throws {
        let large = ByteBuffer(repeating: 0, count: ChunkStream.aheadBytes)
        receiveChunk(of: 20, at: 0)
        receiveChunk(of: 20, at: 0, content: .entries(large, more: true))
        receiveChunk(of: 20, at: 100)
        try finish("write 20 at 0")
        #expect(jobs == [])
        receiveChunk(of: 20, at: 100)
        receiveChunk(of: 20, at: 200)
        try finish("write 20 at 100")
        #expect(jobs == ["write 20 at 200"])
    }

    @Test func `unrequested chunks and repeated or older offers are ignored`() {
        receiveChunk(of: 20, at: .max)
        receiveChunk(of: 21, at: 0)
        receiveChunk(of: 20, at: 0, from: memberB)
        receiveOffer(20)
        receiveOffer(19, from: memberB)
        #expect(jobs == [])
        #expect(host.messages.drain() == ["ask A for 20 at 0"])
    }

    @Test func `an offer of the same snapshot from a new sender restarts the transfer`() throws {
        receiveChunk(of: 20, at: 0)
        try settle()
        receiveOffer(20, from: memberB)
        #expect(host.messages.drain() == ["ask B for 20 at 0"])
    }

    @Test func `a change of sender during a write restarts the transfer and discards the buffered chunks`() throws {
        receiveChunk(of: 20, at: 0)
        receiveChunk(of: 20, at: 0)
        receiveOffer(20, from: memberB)
        #expect(host.messages.drain() == ["ask A for 20 at 0"])
        try finish("write 20 at 0", with: .progress(nil))
        #expect(host.messages.drain() == ["ask B for 20 at 0"])
        #expect(jobs == [])
    }

    @Test(arguments: [false, true])
    func `a newer snapshot replaces the transfer, whose pending write result is ignored`(jobFails: Bool) throws {
        receiveChunk(of: 20, at: 0)
        receiveOffer(30)
        if jobFails { try fail("write 20 at 0", with: .diskFull) } else { try finish("write 20 at 0") }
        #expect(host.events.drain() == ["receiving 20", "receiving 30 instead of 20"])
        #expect(log.incoming?.awaitedChunk == .file(offset: 0))
    }

    @Test func `the write result of an earlier transfer of the same snapshot is ignored`() throws {
        receiveChunk(of: 20, at: 0)
        receiveOffer(30)
        receiveChunk(of: 30, at: 0, content: .gone)
        receiveOffer(20)
        try finish("write 20 at 0")
        #expect(log.incoming?.awaitedChunk == .file(offset: 0))
    }

    @Test(arguments: [false, true])
    func `only a limited number of members on a node receive snapshots at a time`(firstSucceeds: Bool) throws {
        let other = host.addServer()
        store.receiveOffer(of: snapshotName(5), from: memberA, for: other)
        #expect(other.log.incoming == nil)
        if firstSucceeds { try receiveSnapshot(20) } else { receiveChunk(of: 20, at: 0, content: .gone) }
        try settle()
        store.receiveOffer(of: snapshotName(5), from: memberA, for: other)
        #expect(other.log.incoming != nil)
    }

    @Test func `a chunk request is repeated after a second, and the transfer is abandoned after 30 seconds`() throws {
        try settle()
        checkTransfers(after: 1)
        checkTransfers(after: 0)
        #expect(host.messages.drain() == ["ask A for 20 at 0"])
        checkTransfers(after: 28)
        #expect(host.events.drain() == [])
        checkTransfers(after: 1)
        #expect(host.events.drain() == ["transfer abandoned"])
    }

    @Test func `a slow chunk write does not count towards the transfer's timeout`() throws {
        receiveChunk(of: 20, at: 0)
        checkTransfers(after: 60)
        try finish("write 20 at 0")
        checkTransfers(after: 29)
        #expect(log.incoming != nil)
    }

    @Test func `flushes wait until the incoming snapshot transfer has ended`() {
        server.append(10)
        closeWALFile(1)
        #expect(jobs == [])
        receiveChunk(of: 20, at: 0, content: .gone)
        #expect(jobs == ["abandon", "flush 1...10"])
    }

    @Test func `a snapshot transfer is abandoned when the member's log has caught up with the snapshot`() throws {
        receiveChunk(of: 20, at: 0)
        server.append(20)
        try finish("write 20 at 0")
        #expect(jobs == ["abandon"])
    }

    @Test func `a member whose disk is full declines snapshots for five seconds`() throws {
        try settle()
        receiveChunk(of: 20, at: 0)
        try fail("write 20 at 0", with: .diskFull)
        advance(seconds: 4)
        receiveOffer(20)
        #expect(host.messages.drain() == ["ask A for 0 at 0"])
        advance(seconds: 1)
        try receiveSnapshot(20)
        try finish("commit 20")
        #expect(log.offersIgnoredUntil == nil && host.fatalErrors.isEmpty)
    }

    @Test func `a corrupted chunk aborts only the transfer, but a write error terminates the node`() throws {
        for error in [StorageError.invalidData, .writeFailed] {
            receiveOffer(20)
            receiveChunk(of: 20, at: 0)
            try fail("write 20 at 0", with: error)
            try fail("abandon", with: error)
            #expect(host.events.drain() == ["receiving 20", "transfer not written"])
        }
        #expect(host.fatalErrors == [.writeFailed, .writeFailed])
    }
}
