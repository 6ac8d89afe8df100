import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaLog

@Suite struct SnapshotHoldTests: LogScenario {
    let store = makeStore()

    private func hold(_ index: LogIndex?) -> String {
        switch store.holdSnapshot(index.map(snapshotName), of: server, for: 1) {
        case .ready(let file): "ready \(file.index)"
        case .flushing(let file): "flushing \(file.index)"
        case .gone: "gone"
        }
    }

    private func deliver(_ content: SnapshotPart.Content, at position: SnapshotPosition) {
        let chunk = SnapshotRead(
            name: snapshotName(10), position: position, content: content, machineConfiguration: ByteBuffer())
        store.chunkDelivered(chunk, of: server, to: 1)
    }

    @Test func `no snapshot is retained for a client that asks for the newest or for an unknown snapshot`() throws {
        try takeSnapshot(appending: 10)
        #expect([hold(nil), hold(9)] == ["ready 10", "gone"])
        #expect(!log.isTransferring)
    }

    @Test func `a snapshot and the entries that it refers to are retained until a client has the last chunk`() throws {
        try writeSegment()
        let file = try takeSnapshot(live: 1)
        try settle()
        #expect(hold(10) == "ready 10")
        try takeSnapshot(appending: 10)
        #expect(compactionOrder?.pinned == [file])
        try finish("minor compaction")
        deliver(fileChunk, at: .file(offset: 200))
        deliver(.entries(entries([1]), more: true), at: .entries(after: 0))
        #expect(jobs == [])
        deliver(.entries(entries([2]), more: false), at: .entries(after: 1))
        #expect(jobs == ["remove snapshots [10]", "major compaction"])
    }

    @Test(arguments: [false, true])
    func `a client gets the snapshot it waited for, unless a newer snapshot needs no flush`(needsFlush: Bool) throws {
        try takeSnapshot(appending: 10, live: 1)
        #expect(hold(nil) == "flushing 10")
        try takeSnapshot(appending: 10, live: needsFlush ? 1 : 0)
        try finish("flush 1...10")
        #expect(hold(nil) == (needsFlush ? "ready 10" : "ready 20"))
    }

    @Test(arguments: [false, true])
    func `a snapshot is released when its reader disconnects or is idle for 30 seconds`(disconnects: Bool) throws {
        func isHeld(after seconds: Int, isConnected: Bool = true, isWaiting: Bool = false) -> Bool {
            advance(seconds: seconds)
            store.expireSnapshotHolds(of: server, isConnected: { _ in isConnected }, isWaiting: { _ in isWaiting })
            return log.isTransferring
        }
        try takeSnapshot(appending: 10)
        #expect(hold(10) == "ready 10")
        #expect(isHeld(after: 60, isWaiting: true))
        deliver(fileChunk, at: .file(offset: 0))
        #expect(isHeld(after: 29))
        #expect(!isHeld(after: disconnects ? 0 : 1, isConnected: !disconnects))
    }
}
