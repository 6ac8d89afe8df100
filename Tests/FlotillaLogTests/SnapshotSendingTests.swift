import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaLog

@Suite struct SnapshotSendingTests: LogScenario {
    let store = makeStore()

    init() throws {
        try writeSegment()
        try takeSnapshot(live: 1)
        try settle()
    }

    private func confirmChunks(over link: ChunkConnection = connection()) -> [Bool] {
        exchange(&host.queuedChunks, with: []).map { store.confirmSending($0, from: server, over: link) }
    }

    @Test func `a request for a snapshot chunk acknowledges the previous chunk`() throws {
        receiveRequest(for: 10)
        try finish("read 10 at 0")
        #expect(confirmChunks() == [true])
        #expect(jobs == [])
        receiveRequest(for: 10, at: .file(offset: 100))
        #expect(jobs == ["read 10 at 100"])
        #expect(log.outgoing[memberA]?.acknowledgedBytes == 100)
    }

    @Test func `a snapshot's file and entries are read ahead while the receiver is up`() throws {
        let chunks: [(String, SnapshotPart.Content)] = [
            ("at 0", fileChunk), ("at 100", fileChunk), ("at 200", fileChunk),
            ("after entry 0", .entries(entries([2, 4]), more: true)),
            ("after entry 4", .entries(entries([6]), more: false)),
        ]
        receiveRequest(for: 10)
        for (position, content) in chunks {
            try finish("read 10 \(position)", with: .part(content))
            #expect(confirmChunks(over: connection(isUp: true)) == [true])
        }
        #expect(jobs == [])
    }

    @Test func `reading ahead pauses at its limit until the member acknowledges a chunk`() throws {
        let (link, half) = (connection(isUp: true), ChunkStream.aheadBytes / 2)
        receiveRequest(for: 10)
        for offset in [0, half] {
            try finish(
                "read 10 at \(offset)", with: .part(.file(bytes: ByteBuffer(repeating: 0, count: half), length: .max)))
            #expect(confirmChunks(over: link) == [true])
        }
        #expect(jobs == [])
        receiveRequest(for: 10, at: .file(offset: UInt64(half)), over: link)
        #expect(jobs == ["read 10 at \(half * 2)"])
    }

    @Test func `a requested chunk is resent only once a later ping shows that it is no longer in flight`() throws {
        receiveRequest(for: 10)
        receiveRequest(for: 10, over: connection(isUp: true))
        try finish("read 10 at 0")
        #expect(confirmChunks() == [true])
        var pings = PingExchange()
        let ping = pings.next().ping
        receiveRequest(for: 10, over: connection(pings))
        #expect(jobs == [])
        pings.received(pong: ping)
        receiveRequest(for: 10, over: connection(pings))
        #expect(jobs.last == "read 10 at 0")
    }

    @Test func `a chunk is not sent if the member has requested another chunk`() throws {
        receiveRequest(for: 10)
        receiveRequest(for: 10, at: .file(offset: 200))
        try settle()
        #expect(confirmChunks() == [false, true])
    }

    @Test func `a snapshot file is verified once if the receiver restarts the transfer`() throws {
        for offset: UInt64 in [0, 100, 0, 100, 0, 100, 0] { receiveRequest(for: 10, at: .file(offset: offset)) }
        #expect(log.outgoing[memberA]?.isRepeating == true)
        try fail("verify 10", with: .corrupt(try #require(log.floor)))
        #expect(!jobs.contains("verify 10") && log.corruptedSnapshots.needsReplacement)
    }

    @Test func `a request for an unknown snapshot starts no transfer`() {
        for index: LogIndex in [0, 9, LogIndex(.max)] { #expect(receiveRequest(for: index) == "gone") }
        #expect(jobs.isEmpty && !log.isTransferring)
    }

    @Test func `a chunk from a corrupted segment is read again when the member repeats its request`() throws {
        receiveRequest(for: 10, at: .entries(after: 0))
        try fail("read 10 after entry 0", with: .corrupt(segment: 1, of: server.uid))
        #expect(host.messages.drain() == [])
        receiveRequest(for: 10, at: .entries(after: 0))
        #expect(jobs == ["examine 1...10", "read 10 after entry 0"])
    }

    @Test(arguments: [false, true], [false, true])
    func `a transfer waits for a repair unless a repair has failed and a newer snapshot exists`(
        hasFailed: Bool, hasNewer: Bool
    ) throws {
        receiveRequest(for: 10)
        try finish("read 10 at 0")
        #expect(confirmChunks() == [true])
        if hasNewer { try takeSnapshot(appending: 10) }
        if hasFailed { log.repairBacklog.markLost(5) }
        _ = host.messages.drain()
        receiveRequest(for: 10, at: .entries(after: 0))
        try fail("read 10 after entry 0", with: .corrupt(segment: 1, of: server.uid))
        #expect(host.messages.drain() == (hasFailed && hasNewer ? ["gone"] : []))
    }

    @Test func `a failed chunk read that no repair can help reports the snapshot as gone`() throws {
        receiveRequest(for: 10, at: .entries(after: 0))
        try fail("read 10 after entry 0", with: .invalidData)
        #expect(host.messages.drain() == ["gone"])
        #expect(confirmChunks() == [true])
        #expect(log.outgoing[memberA]?.file == nil)
    }

    @Test func `a snapshot's missing entries are reread if the segments changed, and otherwise repaired`() throws {
        receiveRequest(for: 10, at: .entries(after: 0))
        startFlush()
        try finish("flush 11...20")
        try finish("read 10 after entry 0", with: .part(.gone))
        try finish("read 10 after entry 0", with: .part(.gone))
        #expect(host.messages.drain() == [])
        #expect(jobs == ["find gaps"])
        try finish("find gaps")
        receiveRequest(for: 10, at: .entries(after: 0))
        try finish("read 10 after entry 0", with: .part(.gone))
        #expect(host.messages.drain() == ["gone"])
    }
}
